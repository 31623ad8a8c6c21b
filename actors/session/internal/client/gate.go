package client

import (
	"cmp"
	"errors"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/gate"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
)

// The gate is the check for pauses and moves that precedes each request outside a server
// transaction. If the client is paused, the request waits. If the client is now mapped to another
// bucket, the request must not run on the old one.
//
// No request can slip past a new pause. A request first marks its connection busy, and then checks
// the gate. A pause is first published, and then looks for busy connections. So either the request
// sees the pause, or the pause sees the request and waits for it.

// Gate checks clients against a node's pauses and its mapping.
type Gate interface {
	// Epoch changes whenever the pauses or the mapping change. It is never 0.
	Epoch() uint32
	// Check decides whether a client's request may run.
	Check(c *Profile, subject gate.Client, lease usage.Lease) Verdict
	// CheckPlace decides whether a client may switch to a database.
	CheckPlace(c *Profile, place gate.Place, lease usage.Lease) Verdict
	// Local reports whether the mapping assigns a database to the client's bucket.
	Local(c *Profile, database string) bool
}

// Verdict is the gate's decision. If Pause and Moved are both empty, the request may run.
type Verdict struct {
	Epoch uint32 // the Gate.Epoch in which the verdict is valid; 0 if it must not be cached

	Pause   string          // describes the pause that applies to the client; "" if none does
	Wait    time.Duration   // how long a request may wait for the end of the pause
	Changed <-chan struct{} // closed when pauses change
	// Presumed means that the node cannot read the pauses. It then assumes a pause. No operator will end that
	// pause, so its duration counts against the limit of an extended wait.
	Presumed bool
	// Lapsed means that the node may have been excluded from its fleet. A pause may then have
	// completed without waiting for this node's transactions, so even open transactions must stop.
	Lapsed bool

	Moved string // describes how the mapping disagrees with the client's bucket; "" if it agrees
	To    string // the bucket to which the client's login is now routed; "" if unchanged
	// SameServer means that the bucket in To has the same server as the client's
	// bucket, so a client that cannot move may stay.
	SameServer bool
}

// Open reports whether the request may run.
func (v *Verdict) Open() bool { return v.Pause == "" && v.Moved == "" }

// Pass is one client's state for the Gate's pause and move checks: the databases
// that it uses, and the epoch of its last successful check. It takes no lock. Only
// the goroutine that serves the client's request changes it.
type Pass struct {
	conn        *Conn
	places      atomic.Pointer[places] // the databases in use; nil if only the one that the login names
	passedEpoch atomic.Uint32          // Gate.Epoch at the client's last successful check; 0 if there was none
}

// isUpToDate reports whether nothing has changed since the client's last successful
// check, so that it needs no new one.
func (g *Pass) isUpToDate() bool {
	return g.conn.host.Gate == nil || g.passedEpoch.Load() == g.conn.host.Gate.Epoch()
}

// Check returns why a pause or a move stops a request outside a transaction, or
// nil if the request may run.
func (g *Pass) Check() *Verdict {
	if g.isUpToDate() {
		return nil
	}
	v := g.conn.host.Gate.Check(&g.conn.Profile, g.Subject(), g.conn.Usage.Lease())
	if v.Open() {
		g.passedEpoch.Store(v.Epoch)
		return nil
	}
	return &v
}

// CannotFollow returns the error for a client that is now mapped to another bucket but cannot move
// there. If both buckets have the same server, it returns nil and lets the client's requests run.
func (g *Pass) CannotFollow(v *Verdict, why string) *refusal.Error {
	if v.SameServer {
		g.passedEpoch.Store(v.Epoch)
		return nil
	}
	return g.conn.Error(refusal.Moved, nil, v.Moved+", and "+why)
}

// CheckTransaction returns an error if a request may not run in the transaction with the given
// descriptor. A pause never stops an open transaction, but Verdict.Lapsed does.
//
// A client that has moved to another server may finish the transaction that was open when the move
// was detected. CheckTransaction remembers that descriptor. It refuses any later transaction, such
// as one begun by "COMMIT; BEGIN TRAN". It also refuses a request whose reset would end the
// transaction. A descriptor of 0 means that the transaction is unknown.
func (g *Pass) CheckTransaction(descriptor uint64, resets bool) *refusal.Error {
	v := g.Check()
	if v != nil && v.Lapsed {
		return g.conn.Error(refusal.SlotLost, nil, "")
	}
	if v == nil || v.Moved == "" {
		return nil
	}
	w := g.loadPlaces()
	descriptor = cmp.Or(descriptor, w.finishing.descriptor)
	if resets || w.finishing.descriptor != 0 && w.finishing.descriptor != descriptor {
		return g.CannotFollow(v, anotherTransaction)
	}
	if w.finishing.descriptor != descriptor {
		w.finishing.descriptor = descriptor
		g.storePlaces(w)
	}
	return nil
}

const anotherTransaction = "the client has begun another transaction on the old server"

// OnFormerServer reports whether the client may only finish its open transaction on its server.
func (g *Pass) OnFormerServer() bool {
	v := g.Check()
	return v != nil && v.Moved != "" && !v.SameServer && !v.Lapsed
}

// ConfirmTransaction returns an error unless the transaction that is open on a former server is the one that the
// client may finish. Call it before CheckTransaction.
//
// TDS 7.1 has no transaction descriptors, so descriptor is only the node's estimate, which can change while the
// transaction stays the same. serverID is the server's own ID of the open transaction, or 0 if none is open.
func (g *Pass) ConfirmTransaction(descriptor uint64, serverID int64) *refusal.Error {
	v, w := g.Check(), g.loadPlaces()
	if v == nil || v.Moved == "" {
		return nil
	}
	if serverID == 0 {
		return g.CannotFollow(v, "the client's transaction on the old server has ended")
	}
	switch w.finishing.serverID {
	case 0: // the server's first answer, with which later answers are compared
		w.finishing.serverID = serverID
	case serverID: // still the same transaction, so CheckTransaction must accept the current estimate
		w.finishing.descriptor = descriptor
	default:
		return g.CannotFollow(v, anotherTransaction)
	}
	g.storePlaces(w)
	return nil
}

// ErrWoken means that a paused client's wait has ended because it has sent data or disconnected.
var ErrWoken = errors.New("session: the wait for a pause has ended")

// disconnectPollInterval is how often a paused client is checked for a disconnect.
// No goroutine reads a client that has sent only a part of its request.
const disconnectPollInterval = 250 * time.Millisecond

// AwaitResume waits until the client is no longer paused. It returns nil if the request may then
// run, or a Verdict if the client has moved. The deadline is since.Add(v.Wait), unless the wait is extended
// by then: a reload can change what extension returns. The error is ErrWoken or a *refusal.Error.
func (c *Conn) AwaitResume(v *Verdict, since time.Time, extension func() *wait.Extension, wake <-chan struct{}) (*Verdict, error) {
	if b := c.Bucket(); b != nil {
		defer b.Metrics.CountPausedWait()()
	}
	deadline := since.Add(v.Wait)
	v, err := c.awaitResumeUntil(v, extension(), wake, func(*Verdict) <-chan time.Time { return time.After(time.Until(deadline)) })
	if e := extension(); err != nil && !errors.Is(err, ErrWoken) && e.Active() {
		v, err = c.awaitResumeExtended(v, e, wake)
	}
	if err == nil {
		return v, nil
	}
	if refused, ok := errors.AsType[*refusal.Error](err); ok {
		refused.Waited = time.Since(since)
	}
	return nil, err
}

// awaitResumeExtended waits beyond the pause's own timeout. Only a presumed pause can reach the limit of e.
func (c *Conn) awaitResumeExtended(v *Verdict, e *wait.Extension, wake <-chan struct{}) (_ *Verdict, err error) {
	defer c.CountExtendedWait()()
	remaining := func(v *Verdict) time.Duration {
		now := time.Now()
		return e.Deadline(now, v.Wait).Sub(now)
	}
	for {
		v, err = c.awaitResumeUntil(v, e, wake, func(v *Verdict) <-chan time.Time {
			if !v.Presumed {
				return nil
			}
			return time.After(remaining(v))
		})
		if err == nil || errors.Is(err, ErrWoken) || remaining(v) <= 0 {
			return v, err
		}
	}
}

// awaitResumeUntil waits for the end of the pause or for a timeout, and returns the latest verdict.
func (c *Conn) awaitResumeUntil(v *Verdict, e *wait.Extension, wake <-chan struct{}, timeout func(*Verdict) <-chan time.Time) (*Verdict, error) {
	poll := time.NewTicker(disconnectPollInterval)
	defer poll.Stop()
	for ; v != nil && v.Pause != ""; v = c.Pass.Check() {
		begun := time.Now()
		err := c.awaitChange(v, poll.C, timeout(v), wake)
		if !v.Presumed {
			e.NotePause(time.Since(begun))
		}
		if err != nil {
			return v, err
		}
	}
	return v, nil
}

// awaitChange waits until pauses or the mapping change.
func (c *Conn) awaitChange(v *Verdict, poll, timeout <-chan time.Time, wake <-chan struct{}) error {
	c.Usage.BeginWaitFor(wait.ClientPaused)
	defer c.Usage.EndWaitFor()
	for {
		select {
		case <-v.Changed:
			return nil
		case <-wake:
			return ErrWoken
		case <-timeout:
			return c.Error(wait.ClientPaused.Describe().Error, nil, v.Pause)
		case <-poll:
			if c.Closed() || c.Left() {
				return ErrWoken
			}
			if c.host.Gate.Epoch() != v.Epoch {
				return nil
			}
		}
	}
}
