package bucket

import (
	"context"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/coderisk"
)

// Lease is the right to use one backend connection until it is released or
// revoked. A dedicated lease is the right to open one.
type Lease struct {
	ID   uint64
	Conn *backend.Conn // nil for a dedicated lease
	// Warm means that the connection was already open, so no backend login was needed.
	Warm   bool
	Waited time.Duration
	// Granted is when the lease was handed over.
	Granted time.Time
	Target  *backend.Target // the target that the session of a dedicated lease dials
	// Code shows whether the client may keep the connection until stored code is read. The session
	// updates it.
	Code coderisk.LeaseRisk
	// Holding shows what the client holds the connection for. The session updates it.
	Holding holding.Entry
	// Run shows the request on the connection, if it might be set aside. The session updates it.
	Run lockqueue.Run

	session actor.ID
	charge
	cancelWatch func()        // stops the governor's watch on the session
	onConnDied  DeathListener // tells the session that its backend is gone
	dedicated   bool
	background  bool
	process     uint32 // copied from Request.Process
	lost        atomic.Bool
	pinned      atomic.Bool
	phase       atomic.Uint32 // one of the constants inUse, resting and recalled
	rests       *restSignals  // shared with the governor; nil if the lease may not rest (see Rest)
	// The times of the last calls of Rest and Resume, as offsets from restEpoch.
	restsSince, resumedAt atomic.Int64
	onNeeded              atomic.Pointer[func()] // the callback that was passed to Needed
	socket                *dedicatedSocket       // nil unless the lease is dedicated
	user                  atomic.Value           // holds a User once SetUser has been called

	queuedRequest *Request                  // the request, if it waited in the queue after its login
	abandonedAt   atomic.Pointer[time.Time] // nil until Abandon is called
	answeredAfter atomic.Int64              // nanoseconds from Granted to the first call of Answered; 0 until then
}

// User is the client that has a lease.
type User interface {
	// Busy reports whether the client has a request in progress. It must not block.
	Busy() bool
}

// SetUser lets the bucket distinguish a connection that awaits a response from one
// whose client is idle. Every call must pass the same concrete type.
func (l *Lease) SetUser(u User) { l.user.Store(u) }

// Answered records that a response to the client has begun. It may be called from any goroutine.
func (l *Lease) Answered(now time.Time) { l.answeredAfter.CompareAndSwap(0, int64(now.Sub(l.Granted))) }

// Abandon records that the client gave up on a request before its response began. The lease must
// still be released. Abandon may be called from any goroutine.
func (l *Lease) Abandon(now time.Time) { l.abandonedAt.Store(&now) }

// Lost reports whether the bucket has revoked the lease. Its connection is
// then closed or closing, and need not be released.
func (l *Lease) Lost() bool { return l.lost.Load() }

// Begin must be called immediately before the session of a dedicated lease
// dials. The dial must use the returned context, which is canceled with
// backend.ErrCut if the slot is lost. After Begin, the slot stays taken until
// Freed, even if the session stops.
//
// An error is a *refusal.Error and means that the slot is gone. The session
// must not dial, and need not call Freed.
func (l *Lease) Begin(ctx context.Context) (context.Context, error) {
	if l.socket == nil {
		return ctx, nil
	}
	return l.socket.begin(ctx)
}

// Opened registers the function that aborts a dedicated lease's socket. It is
// called from any goroutine if the slot is lost, and the socket counts as
// closed when it returns. Opened returns false if the slot is already lost.
// The session must then close the socket.
func (l *Lease) Opened(abort func()) (ok bool) {
	return l.socket == nil || l.socket.registerAbort(abort)
}

// Freed reports that the socket opened within a dedicated lease is closed.
func (l *Lease) Freed() {
	if l.socket != nil {
		l.socket.free()
	}
}
