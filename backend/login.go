package backend

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// maxLoginMessages bounds the server's messages in one login.
const maxLoginMessages = 8

// credentialFor returns the credential for a dial: the one in ctx, or else the newest one
// of key.Holder. Only a key without a Holder logs in with the password in the LOGIN7.
func credentialFor(ctx context.Context, key *Key) (credential.Credential, error) {
	c, now := credential.FromContext(ctx), time.Now()
	switch {
	case c != nil:
	case key.Holder == nil:
		c = credential.Password{}
	default:
		c, _ = key.Holder.Newest(now)
	}
	if c == nil || credential.Expired(c, now) {
		return nil, credential.ErrExpired
	}
	return c, nil
}

// LogIn logs in with a credential, and returns the server's last message without its
// authentication challenges. That message accepts, redirects or refuses the login.
func (w *Wire) LogIn(ctx context.Context, l tds.Login7, c credential.Credential) (tds.Message, error) {
	_, m, err := w.login(ctx, l, c)
	if refusalOf(err) != nil {
		err = nil
	}
	return m, err
}

func (w *Wire) login(ctx context.Context, l tds.Login7, c credential.Credential) (a *Answer, m tds.Message, err error) {
	stop := context.AfterFunc(ctx, func() { _ = w.closer.lent.SetDeadline(time.Unix(1, 0)) })
	defer func() {
		if !stop() && err == nil {
			err = context.Cause(ctx)
		}
	}()
	exchange, err := c.Begin(ctx, w.serverInfo(), &l)
	if err != nil {
		if !isCredentialError(err) { // attribute the error to the credential, not to the server
			err = &credential.Error{Kind: credential.Unavailable, Text: "the credential could not be used", Err: err}
		}
		return nil, m, err
	}
	if err := w.SendLogin(&l); err != nil {
		return nil, m, err
	}
	for range maxLoginMessages {
		if m, err = tds.ReadMessage(w.server.Conn, nil, maxLoginResponse); err != nil && len(m.Payload) == 0 {
			return nil, m, err
		}
		if m.Type != tds.PacketReply {
			return nil, m, fmt.Errorf("unexpected %v packet in response to the login", m.Type)
		}
		// Parse even an incomplete message: after a refusal, the server may disconnect without a final packet.
		a, outcome := sharedAnswer(m.Payload, l.Version, l.PacketSize)
		if err != nil && refusalOf(outcome) == nil {
			return nil, m, err
		}
		if exchange == nil || err != nil {
			return a, m, outcome
		}
		pending, size := errors.Is(outcome, errNoLoginAck), len(m.Payload)
		if m.Payload, err = w.respondToChallenges(exchange, m.Payload, l.Version, pending); err != nil {
			return nil, m, err
		}
		if pending && len(m.Payload) < size {
			continue
		}
		if outcome == nil && a.Routing == nil {
			outcome = exchange.Accepted(a.Features)
		}
		return a, m, outcome
	}
	return nil, m, fmt.Errorf("more than %d messages in response to the login", maxLoginMessages)
}

// respondToChallenges passes the authentication challenges in a server message to e,
// and returns the other tokens. Replies are sent only while the login is pending.
func (w *Wire) respondToChallenges(e credential.Exchange, payload []byte, v tds.Version, pending bool) (others []byte, err error) {
	for len(payload) > 0 {
		t, body, rest, err := tds.NextToken(payload, v)
		if err != nil {
			return nil, fmt.Errorf("login response: %w", err)
		}
		token, replyType := payload[:len(payload)-len(rest)], tds.PacketSSPI
		payload = rest
		if t == tds.TokenFedAuthInfo {
			replyType = tds.PacketFedAuthToken
		} else if t != tds.TokenSSPI {
			others = append(others, token...)
			continue
		}
		reply, err := e.Challenge(t, body)
		if err == nil && reply != nil && pending {
			_, err = w.server.Conn.Write(tds.AppendMessage(nil, replyType, 0, 0, tds.DefaultPacketSize, reply))
		}
		if err != nil {
			return nil, err
		}
	}
	return others, nil
}

// serverInfo returns the details of the server that a credential needs to log in.
func (w *Wire) serverInfo() credential.Server {
	s := credential.Server{Host: hostOf(w.Address), PreLogin: w.PreLogin, Encrypted: w.server.Encrypted()}
	if to, ok := w.tcp.RemoteAddr().(*net.TCPAddr); ok {
		s.Port = to.Port
	}
	if c, ok := w.server.Conn.(*tds.PacketConn); ok {
		s.TLS, s.Verified = new(c.ConnectionState()), w.target.TLS == nil || !w.target.TLS.InsecureSkipVerify
	}
	return s
}

// isCredentialError reports whether err comes from the login's credential, and so
// says nothing about the server.
func isCredentialError(err error) bool {
	_, own := errors.AsType[*credential.Error](err)
	return own || errors.Is(err, credential.ErrProbed)
}

// CredentialRefusal returns the client's error for the failure of an authenticator or a credential, or
// nil if err is something else.
func CredentialRefusal(err error) *refusal.Error {
	e, ok := errors.AsType[*credential.Error](err)
	if !ok {
		return nil
	}
	cause := refusal.CredentialUnusable
	switch e.Kind {
	case credential.Rejected:
		cause = refusal.CredentialRejected
	case credential.Outdated:
		cause = refusal.CredentialExpired
	case credential.Unencrypted:
		cause = refusal.EncryptionRequired
	case credential.Unavailable:
	}
	return &refusal.Error{Cause: cause, Detail: e.Text, Err: err}
}

// asServerRefusal turns the rejection of a credential into a *LoginError, so that it has the effects of
// a server's rejection. It returns other errors unchanged.
func asServerRefusal(err error) error {
	e := CredentialRefusal(err)
	if e == nil || e.Cause != refusal.CredentialRejected {
		return err
	}
	_, refused := parseLoginResponse(e.Tokens(nil, tds.V74, refusal.StyleSluice), tds.V74, 0)
	if own, _ := errors.AsType[*credential.Error](err); own.Err != nil {
		return fmt.Errorf("%w: %w", refused, own.Err)
	}
	return refused
}

// setExpiryFromCredential makes the connection retire before the credential that opened it expires.
func (c *Conn) setExpiryFromCredential(with credential.Credential) {
	if _, ok := with.(credential.LoginOnly); ok {
		return
	}
	c.expires = with.Expires()
	if !c.expires.IsZero() {
		c.retireAt = credential.RetireAt(c.Born, c.expires)
	}
}

// Expires returns when the connection expires with its credential; the zero time means never.
func (c *Conn) Expires() time.Time { return c.expires }

func (c *Conn) expiresSoon() bool { return !c.retireAt.IsZero() && !time.Now().Before(c.retireAt) }
