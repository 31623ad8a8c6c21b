package session

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
)

// This file handles clients that have an identity from an authenticator, instead of a SQL login.

// authenticate checks a login that has no user name, such as one with a ticket or token. It runs on
// the client's goroutine. It returns nil, nil if the authenticators do not handle the login, for
// example because the login has a password or is relayed to the server.
func (s *Session) authenticate(hello *login.Hello) (*credential.Login, error) {
	r := s.srv.Routing.Load()
	if len(r.Authenticators) == 0 || hello.Login.UserName != "" || s.rejection != nil || r.Console != nil && r.Console.Serves(hello.Login) {
		return nil, nil
	}
	return hello.Authenticate(r.Authenticators, s.conn.Born().Add(s.srv.limits().loginTimeout), func() (credential.Destination, error) {
		b := r.Buckets[r.Route(hello.Login)]
		if b == nil {
			return credential.Destination{}, noRoute(hello.Login)
		}
		return credential.Destination{Bucket: b.ID, Server: b.Server, Probe: func(ctx context.Context, c credential.Credential) error {
			return s.probe(ctx, b, hello, c)
		}}, nil
	})
}

// probe makes a bucket start a server login, only so that c can read the server's challenge. c then
// aborts the login with credential.ErrProbed, which counts as success. If probe fails, its request
// may still be pending in the bucket. The caller must end the session to withdraw that request.
func (s *Session) probe(ctx context.Context, b *Bucket, hello *login.Hello, c credential.Credential) error {
	send, key := backend.Request(hello.Login, s.srv.Match)
	send.Features = nil // the bucket might not dial for a login that supports secure enclaves
	key.Holder = credential.Fixed(credential.Identity{}, c)
	req := &bucket.Request{Session: s.ID(), Key: key, Login: &send, Credential: c}
	_, req.Digest = key.Holder.Newest(time.Now())
	answer := make(chan error, 1)
	reply := func(g bucket.Grant) error {
		answer <- g.Err
		return nil
	}
	if err := b.Governor.Tell(bucket.Acquire{Request: req, Watch: s.owner.Watch, Reply: reply, Died: bucket.DiedFunc(func(*bucket.Lease) {})}); err != nil {
		return s.conn.Unreachable(err)
	}
	select {
	case err := <-answer:
		switch {
		case errors.Is(err, credential.ErrProbed):
			return nil
		case err == nil:
			return &refusal.Error{Cause: refusal.Internal, Detail: "the server accepted a login without a credential"}
		}
		return err
	case <-ctx.Done():
		return &refusal.Error{Cause: refusal.BackendUnavailable, Bucket: b.ID, Detail: "the server has not responded to the login yet"}
	}
}

// refusalOfLogin returns the error to send to a client whose authentication failed, or nil if its
// connection has failed.
func refusalOfLogin(err error) error {
	if own, ok := errors.AsType[*refusal.Error](err); ok {
		return own
	} else if refused, ok := errors.AsType[*backend.LoginError](err); ok {
		return refused
	} else if own := backend.CredentialRefusal(err); own != nil {
		return own
	}
	return nil
}

// identityUser returns the string that stands for an identity, in place of a user name,
// in digests and recovery keys. It is not valid UTF-8, so no LOGIN7 can contain it.
func identityUser(id credential.Identity) string { return "\xff" + id.Name + "\xff" + id.Key }

// identify sets a request's pool key, credential and digest from an authenticated identity.
func (s *Server) identify(req *bucket.Request, bucketID string, l *credential.Login) {
	h := s.holders.Of(bucketID, l.Identity)
	req.Key.Holder = h
	req.Key.User = h.String()
	req.Login.UserName = h.String()
	req.Credential, req.Digest = l.Credential, s.Credentials.Digest("", identityUser(l.Identity), l.Proof)
}

// identityRecovery returns the keys that encrypt an identity's session recovery data.
// They do not depend on the credential, because a client reconnects with a new one.
func (s *Server) identityRecovery(bucketID string, id credential.Identity, database string) recovery.Bound {
	return s.Recovery.Bind(recovery.Login{Bucket: bucketID, User: identityUser(id), Database: database})
}

// identifiedClient is a client in transaction pooling that logged in with a ticket
// or token. Unless it is mapped to server credentials, its connections are opened
// with the newest credential of that identity.
type identifiedClient struct {
	member
	holder atomic.Pointer[credential.Holder] // the identity's credentials; replaced on a move to another bucket
	mapped *credential.Identity              // set instead of holder if the client is mapped to server credentials
}

// identifiedClients holds the identifiedClient of each session that has one. It is
// separate from the registry of sessions, so that it costs SQL logins nothing.
type identifiedClients struct{ byID sync.Map }

func (cs *identifiedClients) add(m member, p *pendingLogin) {
	c := &identifiedClient{member: m}
	if p.mapped {
		c.mapped = new(p.identified.Identity)
	} else {
		c.holder.Store(p.key.Holder)
	}
	cs.byID.Store(m.ref.ID(), c)
}

func (cs *identifiedClients) remove(id actor.ID) { cs.byID.Delete(id) }

// of returns the entry for a connection, or nil if it has none.
func (cs *identifiedClients) of(conn *client.Conn) *identifiedClient {
	v, _ := cs.byID.Load(conn.Owner().ID())
	c, _ := v.(*identifiedClient)
	return c
}

// drainExpired disconnects clients whose identity has no valid credential left, so that they log in
// with a new one. It skips clients that hold a backend. An identity's open connections may keep
// working after the credential expires. While they do, a client is disconnected only if its driver
// will reconnect transparently.
func (cs *identifiedClients) drainExpired(now time.Time) {
	for _, v := range cs.byID.Range {
		c := v.(*identifiedClient)
		if c.mapped != nil {
			continue
		}
		h := c.holder.Load()
		switch valid, _ := h.Newest(now); {
		case valid != nil, c.conn.Usage.Attached():
		case h.Outlived(now) && h.Connections.Load() > 0:
			c.conn.DrainIfUnnoticed(refusal.CredentialExpired)
		default:
			_ = c.ref.Tell(drain{refusal.CredentialExpired}) // on failure, the next sweep retries
		}
	}
}
