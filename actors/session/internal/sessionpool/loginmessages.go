package sessionpool

import (
	"slices"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// loginOutcome summarizes a server's message during a login. If it neither accepts nor refuses the
// login, the client sends the next message.
type loginOutcome struct {
	accepted  bool
	asksToken bool // the message has a FEDAUTHINFO token
	routing   *tds.Routing
	refused   *backend.LoginError
	features  []tds.Feature
	database  string
	server    query.ServerVersion
}

func readOutcome(payload []byte, v tds.Version) (o loginOutcome, err error) {
	for len(payload) > 0 {
		t, body, rest, err := tds.NextToken(payload, v)
		if err != nil {
			return o, err
		}
		payload = rest
		switch t {
		case tds.TokenLoginAck:
			o.accepted = true
			if ack, err := tds.DecodeLoginAck(body); err == nil {
				o.server = query.ServerVersion(ack.ProgVersion[0])
			}
		case tds.TokenFedAuthInfo:
			o.asksToken = true
		case tds.TokenFeatureExtAck:
			ack, err := tds.DecodeFeatureExtAck(body)
			if err != nil {
				return o, err
			}
			o.features = ack.Features
		case tds.TokenError:
			e, err := tds.DecodeServerError(body, v)
			if err != nil {
				return o, err
			}
			if o.refused == nil {
				o.refused = &backend.LoginError{}
			}
			o.refused.Errors = append(o.refused.Errors, e)
		case tds.TokenEnvChange:
			e, err := tds.DecodeEnvChange(body)
			if err != nil {
				return o, err
			}
			if e.Type == tds.EnvDatabase {
				o.database = e.New
			}
			if e.Type == tds.EnvRouting || e.Type == tds.EnvEnhancedRouting {
				o.routing = &e.Routing
			}
		}
	}
	return o, nil
}

// relayedLogin returns a copy of the client's login to send to the server. It removes the enhanced
// routing feature, and also session recovery if the second argument is false. It normalizes the TDS
// version, so that the version does not depend on how the client uses TLS.
func relayedLogin(l *tds.Login7, recovers bool) tds.Login7 {
	r := *l
	if v, err := l.Version.Normalize(); err == nil {
		r.Version = v.Tokens()
	}
	r.Features = slices.DeleteFunc(slices.Clone(l.Features), func(f tds.Feature) bool {
		return f.ID == tds.FeatureSessionRecovery && !recovers || f.ID == tds.FeatureEnhancedRouting
	})
	return r
}

// echoFedAuth makes the fEcho bit of a FEDAUTH feature agree with what this
// server, not this node, sent in its PRELOGIN response (MS-TDS 2.2.6.4).
func echoFedAuth(l *tds.Login7, answer tds.PreLogin) {
	for i, f := range l.Features {
		if f.ID == tds.FeatureFedAuth && len(f.Data) > 0 {
			data := slices.Clone(f.Data)
			data[0] = data[0]&^1 | answer.FedAuthRequired&1
			l.Features[i].Data = data
		}
	}
}
