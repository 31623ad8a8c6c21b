// Package catalogconn runs catalog queries on connections that it leases from a bucket's governor (its
// pool manager). The pool treats these queries like another client: whenever a connection passes
// between them and a client, it is reset by the reset bit of the next message (handover.go).
package catalogconn

import (
	"context"
	"errors"
	"fmt"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/retry"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// AppName is the application name of the connections with the bucket's login. It gives them another
// pool key than the connections of clients with the same login.
const AppName = "Sluice catalog reader"

// Login is a storedcode.Login that leases connections from a bucket's governor.
type Login interface {
	storedcode.Login
	// Key returns the pool key of the connection that Connect tries first.
	Key(database string) backend.Key
}

// BucketLogin is the Login with a bucket's own credentials.
type BucketLogin struct {
	Governor bucket.Ref
	Login    tds.Login7
	Holder   *credential.Holder // nil if Login has a password
	Digest   bucket.Digest
	Node     string // the host name that is reported to the server
}

// User implements storedcode.Login.
func (b *BucketLogin) User() string { return b.Login.UserName }

func (b *BucketLogin) request(database string) (tds.Login7, backend.Key) {
	l := b.Login
	l.Database, l.AppName = database, AppName
	send, key := backend.Request(&l, backend.Match{AppName: true, NodeName: b.Node})
	key.Holder, key.Catalog = b.Holder, true
	return send, key
}

// Key implements Login.
func (b *BucketLogin) Key(database string) backend.Key {
	_, key := b.request(database)
	return key
}

// Connect implements storedcode.Login.
func (b *BucketLogin) Connect(ctx context.Context, database string) (storedcode.Conn, error) {
	login, key := b.request(database)
	return Lease(ctx, b.Governor, &bucket.Request{Key: key, Digest: b.Digest, Login: &login})
}

// Lease gets a connection from the governor, ahead of waiting clients. If a client has used the
// connection and the first query cannot carry the reset, Lease resets it with a separate request. If
// that fails, Lease discards the connection and asks for another.
func Lease(ctx context.Context, governor bucket.Ref, r *bucket.Request) (storedcode.Conn, error) {
	for {
		c, err := acquire(ctx, governor, r)
		if err != nil {
			return nil, err
		}
		if !c.backend.Session.HasClientState() || queryCanReset(c.backend) {
			return c, nil
		}
		if err := c.backend.Clean(ctx); err == nil {
			return c, nil
		}
		c.broken = true // retrying terminates, because each attempt discards one broken connection
		c.Release()
		r = &bucket.Request{Key: r.Key, Digest: r.Digest, Login: r.Login, Trusted: r.Trusted, HostName: r.HostName, LoginDatabase: r.LoginDatabase, DefaultDatabase: r.DefaultDatabase}
	}
}

// UseOnce gets a connection like Lease, gives use a clean session there, and then closes the connection.
func UseOnce(ctx context.Context, governor bucket.Ref, r *bucket.Request, use func(*bucket.Lease) error) error {
	c, err := acquire(ctx, governor, r)
	if err != nil {
		return err
	}
	c.broken = true
	defer c.Release()
	if c.backend.Session.Owner != 0 {
		if err := c.backend.Clean(ctx); err != nil {
			return err
		}
	}
	return use(c.lease)
}

type withoutWaitingKey struct{}

// WithoutWaiting returns a context with which Lease never queues, and so never asks the fleet for a slot. Lease fails
// with bucket.ErrNotNow if the node has no background slot, or if no connection is available.
func WithoutWaiting(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutWaitingKey{}, true)
}

// holder is the actor that owns a connection lease. When it stops, the governor takes
// back its leases and pending requests.
type holder struct{}

// Receive implements actor.Actor.
func (holder) Receive(*actor.Context[struct{}], struct{}) {}

func acquire(ctx context.Context, governor bucket.Ref, r *bucket.Request) (*conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	self := actor.Spawn(governor.System(), "catalog reader", func() actor.Actor[struct{}] { return holder{} }, actor.With())
	r.Session = self.ID()
	r.Background = true
	r.AtOnce = ctx.Value(withoutWaitingKey{}) != nil
	r.IdleOnly = storedcode.IdleOnly(ctx)
	r.WasAccepted = storedcode.WasAccepted(ctx)
	r.Tenant = bucket.Tenant{Name: AppName}
	key, stored, granted := r.Key, r.Login == nil, make(chan bucket.Grant, 1)
	err := governor.TellHere(bucket.Acquire{
		Request: r,
		Watch: func(g *actor.Context[bucket.Msg], wrap func(actor.Down) bucket.Msg) func() {
			return actor.Watch(g, self, wrap)
		},
		Reply: func(g bucket.Grant) error {
			select {
			case granted <- g:
			default:
			}
			return nil
		},
		Died: bucket.DiedFunc(func(*bucket.Lease) {}), // nothing to do: the next query fails
		Held: func(wait.Reason) { storedcode.Starved(ctx) },
	})
	if err == nil {
		select {
		case g := <-granted:
			if g.Lease != nil {
				return &conn{governor: governor, self: self, key: key, lease: g.Lease, backend: g.Lease.Conn}, nil
			}
			err = classify(g.Err, stored)
		case <-ctx.Done():
			withdraw(governor, r, granted)
			err = storedcode.WaitError{Err: ctx.Err()}
		}
	}
	self.Stop(nil)
	return nil, err
}

// withdraw returns once the request can no longer be granted a connection. Stopping the holder actor is
// not enough: until the governor noticed that, it could grant a connection that clients use, and would
// then have to discard that connection.
func withdraw(governor bucket.Ref, r *bucket.Request, granted <-chan bucket.Grant) {
	if governor.Tell(bucket.Withdraw{Request: r}) != nil {
		return
	}
	select {
	case g := <-granted:
		if g.Lease != nil {
			_ = governor.Tell(bucket.Release{Session: r.Session, Lease: g.Lease, How: bucket.Unused}) // on failure, stopping the holder frees the lease
		}
	case <-governor.Done():
	}
}

// classify converts a refused login into the matching storedcode error, and returns other errors
// unchanged. Only the server's first error counts, because 4060 (cannot open database) is followed
// by 18456 (login failed). The "stored" flag means that the attempt used a client's login that the
// bucket had kept.
func classify(err error, stored bool) error {
	var refused *backend.LoginError
	var unavailable *refusal.Error // the server or the database is temporarily unavailable
	switch {
	case stored && errors.As(err, &unavailable) && (unavailable.Cause == refusal.LoginRefused || unavailable.Cause == refusal.CredentialExpired):
		return storedcode.ErrLoginGone
	case errors.As(err, &unavailable) || !errors.As(err, &refused) || len(refused.Errors) == 0:
		return err
	case !refused.IsFinal():
		return fmt.Errorf("%w: %w", storedcode.ErrLoginFailed, err)
	case refused.Master == backend.MasterRejects:
		return fmt.Errorf("%w: %w", storedcode.ErrCredentialsInMaster, err)
	case retry.IsRejection(refused.Errors[0].Number):
		return fmt.Errorf("%w: %w", storedcode.ErrCredentials, err)
	}
	return fmt.Errorf("%w: %w", storedcode.ErrDatabase, err)
}
