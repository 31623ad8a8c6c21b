package txpool

import (
	"context"
	"errors"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/bucket/catalogconn"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
)

// catalogLogin is the catalogconn.Login of a client. Catalog queries use it on connections of
// their own, from other goroutines, and also after the client has gone.
type catalogLogin struct{ client *backendLogin }

// User implements storedcode.Login.
func (l catalogLogin) User() string { return l.client.Key.User }

// Key implements catalogconn.Login.
func (l catalogLogin) Key(string) backend.Key {
	if l.client.answer.Value().shareable {
		return l.client.Key.Neutral()
	}
	return l.client.Key
}

// Connect implements storedcode.Login.
func (l catalogLogin) Connect(ctx context.Context, _ string) (storedcode.Conn, error) {
	request := func() *bucket.Request {
		r := &bucket.Request{Key: l.client.Key, Digest: l.client.digest, Trusted: true}
		l.client.Own.Request(r, 0)
		return r
	}
	if l.client.answer.Value().shareable {
		r := request()
		r.LoginDatabase, r.Key = l.client.Key.Database, l.client.Key.Neutral()
		conn, err := catalogconn.Lease(ctx, l.client.governor, r)
		if _, refused := errors.AsType[*backend.LoginError](err); !refused { // a logon trigger may refuse a login to the neutral database
			return conn, err
		}
	}
	conn, err := catalogconn.Lease(ctx, l.client.governor, request())
	if other := neutralFallbackRequest(request(), err); other != nil {
		return catalogconn.Lease(ctx, l.client.governor, other)
	}
	return conn, err
}

// Lends reports whether catalog queries can run in the sessions of this login's clients.
func (l catalogLogin) Lends() bool { return !l.client.Traits.Leaves() }
