package bucket

import (
	"context"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
)

// Lease is the right to use one backend connection, or with Dedicated to open
// one, until it is given back or lost.
type Lease struct {
	ID   uint64
	Conn *backend.Conn // nil with Dedicated
	// Warm means that no backend login was needed.
	Warm   bool
	Waited time.Duration
	// Granted is when the lease was handed over.
	Granted time.Time
	Target  *backend.Target // where to dial, with Dedicated

	session actor.ID
	use
	cancel    func()       // ends the death watch on the session
	died      func(*Lease) // tells the session that its backend is gone
	dedicated bool
	process   uint32 // of its request
	lost      atomic.Bool
	phase     atomic.Uint32 // see resting.go
	rests     *rests        // of the governor; nil: it may not rest
	// When it last began to rest, and was resumed, from restEpoch.
	restsSince, resumedAt atomic.Int64
	socket                *dedicatedSocket // with dedicated
	user                  atomic.Value     // a User
}

// User is the client that has a lease.
type User interface {
	// Busy reports whether it has a request in progress. It must not block.
	Busy() bool
}

// SetUser lets the bucket tell a connection that awaits a response from one whose client is idle.
// All users must have the same type.
func (l *Lease) SetUser(u User) { l.user.Store(u) }

// Lost reports whether the bucket has taken the slot back by force. The lease's
// connection is closed then, or about to be, and need not be given back.
func (l *Lease) Lost() bool { return l.lost.Load() }

// Begin is to be called by the session of a dedicated lease immediately before
// it dials, with the context that it returns: that ends with backend.ErrCut
// when the slot is lost. From then on not even the session's death frees the
// slot before Freed is called. An error, a *refusal.Error, means that the right
// to dial has ended; then nothing is to be opened, and Freed need not be called.
func (l *Lease) Begin(ctx context.Context) (context.Context, error) {
	if l.socket == nil {
		return ctx, nil
	}
	return l.socket.begin(ctx)
}

// Opened hands over the way to close the socket that was opened within a
// dedicated lease, at once and from any goroutine: it is called if the slot is
// lost, and when it has returned the socket counts as closed. Opened returns
// false if the slot is lost already: the session has to close the socket.
func (l *Lease) Opened(abort func()) (ok bool) { return l.socket == nil || l.socket.opened(abort) }

// Freed reports that the socket opened within a dedicated lease is closed.
func (l *Lease) Freed() {
	if l.socket != nil {
		l.socket.free()
	}
}
