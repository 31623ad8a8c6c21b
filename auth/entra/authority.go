package entra

import (
	"bytes"
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/tds"
)

// authorityValidFor is the cache lifetime. It bounds how long a change of a server's
// Entra ID tenant goes unnoticed.
const authorityValidFor = 10 * time.Minute

// authorities caches the FEDAUTHINFO of each bucket's server, which names the tenant that issues its
// tokens. A client at a sign-in prompt therefore holds no server connection.
type authorities struct {
	byBucket sync.Map // *authority by bucket id
}

type authority struct {
	sem chan struct{} // semaphore that guards the other fields

	server string
	info   []byte
	at     time.Time
}

// infoFor returns the body of a server's FEDAUTHINFO, from the cache or by starting a login to the
// server. Only one client per bucket asks at a time. A failure is not cached, because that client's
// own login may have caused it.
func (as *authorities) infoFor(ctx context.Context, to credential.Destination, workflow byte) ([]byte, error) {
	v, _ := as.byBucket.LoadOrStore(to.Bucket, &authority{sem: make(chan struct{}, 1)})
	a := v.(*authority)
	select {
	case a.sem <- struct{}{}:
		defer func() { <-a.sem }()
	case <-ctx.Done():
		return nil, &credential.Error{Kind: credential.Unavailable, Text: "the server has not named its Entra ID tenant yet"}
	}
	if a.info != nil && a.server == to.Server && time.Since(a.at) < authorityValidFor {
		return a.info, nil
	}
	p := &probe{workflow: workflow}
	if err := to.Probe(ctx, p); err != nil {
		return nil, err
	}
	a.server = to.Server
	a.info = p.info
	a.at = time.Now()
	return a.info, nil
}

// probe is a credential.Credential that ends its login at the server's FEDAUTHINFO.
type probe struct {
	workflow byte
	info     []byte // the server's FEDAUTHINFO; read it only after the login has ended
}

func (*probe) Expires() time.Time { return time.Time{} }
func (*probe) Federated() bool    { return true }

func (p *probe) Begin(_ context.Context, to credential.Server, l *tds.Login7) (credential.Exchange, error) {
	return p, setFedAuth(l, to, libraryMSAL, []byte{p.workflow})
}

func (p *probe) Challenge(t tds.Token, body []byte) ([]byte, error) {
	if t != tds.TokenFedAuthInfo {
		return nil, errNotFederated
	}
	p.info = bytes.Clone(body)
	return nil, credential.ErrProbed
}

func (*probe) Accepted([]tds.Feature) error { return errNotFederated }
