package txpool

import (
	"context"
	"errors"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/catalogconn"
	"sluice.internal/sluice.git/internal/storedcode"
)

// A backendLogin is the catalogconn.Login of its client. Catalog queries use it on connections of
// their own, from other goroutines, and also after the client has gone.

// User implements storedcode.Login.
func (l *backendLogin) User() string { return l.key.User }

// Key implements catalogconn.Login.
func (l *backendLogin) Key(string) backend.Key {
	if l.shareable {
		return l.key.Neutral()
	}
	return l.key
}

// Connect implements storedcode.Login.
func (l *backendLogin) Connect(ctx context.Context, _ string) (storedcode.Conn, error) {
	request := func() *bucket.Request {
		r := &bucket.Request{Key: l.key, Digest: l.digest, Trusted: true}
		l.own.Request(r, 0)
		return r
	}
	if l.shareable {
		r := request()
		r.LoginDatabase, r.Key = l.key.Database, l.key.Neutral()
		conn, err := catalogconn.Lease(ctx, l.governor, r)
		if _, refused := errors.AsType[*backend.LoginError](err); !refused { // a logon trigger may refuse a neutral login
			return conn, err
		}
	}
	return catalogconn.Lease(ctx, l.governor, request())
}
