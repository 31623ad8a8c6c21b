// Package bucket implements the governor of one bucket: the actor that decides
// who may have a backend connection open. It counts every connection from
// before its dial until its close is complete, keeps idle connections for
// reuse, and puts requests that must wait in the bucket's queue.
package bucket

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// Msg is a message to a governor.
type Msg interface{ bucketMsg() }

// Acquire requests a backend connection. Reply is called once. The governor
// watches the session from then on, and reclaims its request or lease if it
// stops. A session has at most one request or lease at a time.
type Acquire struct {
	Request *Request
	// Watch makes the governor watch the requesting session, so that it is notified
	// when the session stops.
	Watch func(c *actor.Context[Msg], wrap func(actor.Down) Msg) (cancel func())
	Reply actor.Reply[Grant]
	// Died is notified when the server closes the granted connection.
	Died DeathListener
	// Held is called before Reply if the session can end the request's wait, for example by having its stored code read
	// (see Request.Code), and again if the reason changes. For a background request, it is called with
	// wait.LookupStarved if no connection can be expected soon. Held may be nil, and must not block.
	Held func(wait.Reason)
}

// A DeathListener is told that the connection of its lease has closed. It is an interface so that a session
// can listen without allocating or storing a closure. BackendDied must not block.
type DeathListener interface{ BackendDied(l *Lease) }

// DiedFunc adapts a function to DeathListener.
type DiedFunc func(*Lease)

// BackendDied implements DeathListener.
func (f DiedFunc) BackendDied(l *Lease) { f(l) }

// Grant is the reply to Acquire: a lease or an error. The error is a
// *refusal.Error, a *backend.LoginError, or another error that describes a
// fault of the node.
type Grant struct {
	Lease *Lease
	// Answer is the cached login response. It is set instead of Lease if it
	// satisfies an AnswerOnly request.
	Answer *backend.Answer
	Err    error
	// Kept, if not 0, is a reference to the session's stored login. The session sends
	// it back in a Left message when it ends.
	Kept uint64
}

// Withdraw cancels a pending Acquire, which then fails with ErrWithdrawn. It
// has no effect after the reply, and a granted lease must still be released.
type Withdraw struct {
	Request *Request
	// Again means that the session will send another request in this one's place. The request is then withdrawn only if
	// it is in the queue, and fails with coderisk.ErrChanged.
	Again bool
}

// ErrWithdrawn is the error of a request that was withdrawn.
var ErrWithdrawn = errors.New("bucket: the request was withdrawn")

// ErrNotNow is the error of an AtOnce request that could not be served
// immediately.
var ErrNotNow = errors.New("bucket: no connection is available immediately")

// Release returns a lease to the bucket.
type Release struct {
	Session actor.ID
	Lease   *Lease
	How     GiveBack
}

// Configure changes the settings of a running bucket, and the target of
// connections opened from now on if it is not nil.
type Configure struct {
	Settings Settings
	Target   *backend.Target
	Queue    QueueSettings
	Warm     *Warm
	// Recycle closes connections that were opened with the old target as they
	// become idle.
	Recycle bool
}

// RetryMinIdle ends the pause after a refusal of the Warm login, because an operator may have corrected its cause.
type RetryMinIdle struct{}

// Warm is the login, with the bucket's own credentials, that opens MinIdle connections.
type Warm struct {
	Login  *tds.Login7
	Key    backend.Key
	Digest Digest
	// Guess means that the login's application name, options and features are
	// defaults. They are replaced by those of the first client with these credentials.
	Guess bool
}

// QueueSettings limit how many requests wait, and for how long.
type QueueSettings struct {
	Timeout time.Duration // 0 means that no request waits
	// LoginWait limits a client's total wait for its login response, in the
	// queue and for the server. With 0, only Timeout applies.
	LoginWait time.Duration
	MaxSize   int // 0 means unlimited
}

// Shut refuses all further requests and closes idle connections. The governor
// stops when all leases are released and all connections are closed.
type Shut struct{ Cause error }

// Left reports that a session has ended, and releases its reference (Grant.Kept)
// to the stored login.
type Left struct {
	Key    backend.Key
	Digest Digest
	Kept   uint64
}

// Ended returns a message that reports a stopped session whose death watch did
// not fire. The governor then reclaims the session's request or lease.
func Ended(session actor.ID) Msg { return down{session} }

// Forget drops the cached credentials of a user after they have changed.
type Forget struct{ User string }

type (
	dialed struct {
		dial  *dial
		login logins.ID
		conn  *backend.Conn
		err   error
	}
	closed struct {
		then *Request
		conn *backend.Conn // the closed connection; nil for a dedicated lease
	}
	cleaned struct {
		conn  *backend.Conn
		check bool
		err   error
	}
	// waitExpired comes from the queue when a request has reached its deadline.
	waitExpired struct{}
	queueDown   struct{}
	queueLost   struct{}
	// resendReply retries a reply that did not fit in a session's mailbox.
	resendReply struct{ effect effect }
	down        struct{ session actor.ID }
	gone        struct{ session actor.ID }
	died        struct{ conn *backend.Conn }
	tick        struct{}
	// retry is the timer message that lets a circuit breaker's next probe login start.
	retry struct{ breaker *breaker }
)

func (Acquire) bucketMsg()      {}
func (Withdraw) bucketMsg()     {}
func (Release) bucketMsg()      {}
func (Configure) bucketMsg()    {}
func (RetryMinIdle) bucketMsg() {}
func (Shut) bucketMsg()         {}
func (Forget) bucketMsg()       {}
func (Left) bucketMsg()         {}
func (dialed) bucketMsg()       {}
func (closed) bucketMsg()       {}
func (cleaned) bucketMsg()      {}
func (waitExpired) bucketMsg()  {}
func (queueDown) bucketMsg()    {}
func (queueLost) bucketMsg()    {}
func (resendReply) bucketMsg()  {}
func (down) bucketMsg()         {}
func (gone) bucketMsg()         {}
func (died) bucketMsg()         {}
func (tick) bucketMsg()         {}
func (retry) bucketMsg()        {}

// Discarded fails a request that a stopped governor did not read.
func (a Acquire) Discarded() {
	_ = a.Reply(Grant{Err: &refusal.Error{Cause: refusal.BucketRemoved, Detail: "the bucket's governor has stopped"}})
}

// Discarded closes a connection that a stopped governor never received.
func (d dialed) Discarded() {
	if d.conn != nil {
		d.conn.Abort()
	}
}

// Discarded closes a connection that a stopped governor never received.
func (c cleaned) Discarded() { c.conn.Abort() }
