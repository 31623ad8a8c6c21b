package client

import (
	"errors"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/gate"
	"sluice.internal/sluice.git/actors/session/internal/usage"
)

// A request that starts outside a server transaction first passes the gate: it waits while a pause
// applies to its client, and it must not run on a bucket that the mapping no longer names.
//
// A connection becomes busy before it checks the gate, and an operator's pause is published before
// the connections are inspected. So either the request sees the pause, or the pause sees the
// request and waits for it.

// Gate checks clients against a node's pauses and its mapping.
type Gate interface {
	// Epoch changes whenever the pauses or the mapping change. It is never 0.
	Epoch() uint32
	// Check decides whether a client's request may run.
	Check(c *Profile, subject gate.Client, hasBackend bool) Verdict
	// CheckPlace decides whether a client may enter a database.
	CheckPlace(c *Profile, place gate.Place) Verdict
	// Local reports whether the mapping assigns a database to the client's bucket.
	Local(c *Profile, database string) bool
}

// Verdict is the gate's decision. With neither Pause nor Moved, the request may run.
type Verdict struct {
	Epoch uint32 // the epoch in which the verdict is valid; 0: it must not be cached

	Pause   string          // the pause that applies to the client; "": none
	Wait    time.Duration   // how long a request may wait for the end of the pause
	Changed <-chan struct{} // closed when pauses change
	// Lapsed means that the node may have been excluded from its fleet. Pauses have then not waited
	// for its transactions, so even those must stop.
	Lapsed bool

	Moved string // how the mapping differs from the client's bucket; "": it does not
	To    string // the bucket to which the client's login goes now; "": it has not changed
	// SameServer means that To uses the same server as the client's bucket, so that a client that
	// cannot follow may stay.
	SameServer bool
}

// Open reports whether the request may run.
func (v *Verdict) Open() bool { return v.Pause == "" && v.Moved == "" }

// Pass is one client's state at the Gate: the databases that it uses, and the epoch in which it
// last passed. It takes no lock. Only the goroutine that serves the client's request changes it.
type Pass struct {
	profile     *Profile
	usage       *usage.Meter
	places      atomic.Pointer[places] // nil: the client is in the database that its login names
	passedEpoch atomic.Uint32          // the epoch in which the client last passed; 0: none
}

// open reports whether nothing has changed since the client last passed.
func (g *Pass) open() bool {
	return g.profile.host.Gate == nil || g.passedEpoch.Load() == g.profile.host.Gate.Epoch()
}

// Check returns the verdict on a request outside a transaction, or nil if it may run.
func (g *Pass) Check() *Verdict {
	if g.open() {
		return nil
	}
	v := g.profile.host.Gate.Check(g.profile, g.Subject(), g.usage.Attached())
	if v.Open() {
		g.passedEpoch.Store(v.Epoch)
		return nil
	}
	return &v
}

// CannotFollow returns the error for a client whose bucket is no longer the right one. It returns
// nil, and lets the client pass from now on, if both buckets have the same server.
func (g *Pass) CannotFollow(v *Verdict, why string) *refusal.Error {
	if v.SameServer {
		g.passedEpoch.Store(v.Epoch)
		return nil
	}
	return g.profile.Error(refusal.Moved, nil, v.Moved+", and "+why)
}

// CheckTransaction is the gate for a request inside the transaction with the given descriptor. The
// transaction that is open when its client is found to have moved may finish. A later transaction,
// begun by the request that ended the first, gets an error. So does a request that ends the
// transaction by a reset.
func (g *Pass) CheckTransaction(descriptor uint64, resets bool) *refusal.Error {
	v := g.Check()
	if v != nil && v.Lapsed {
		return g.profile.Error(refusal.SlotLost, nil, "")
	}
	if v == nil || v.Moved == "" {
		return nil
	}
	w := g.loadPlaces()
	if resets || w.finishing != 0 && w.finishing != descriptor {
		return g.CannotFollow(v, "the client has begun another transaction on the old server")
	}
	if w.finishing != descriptor {
		w.finishing = descriptor
		g.storePlaces(w)
	}
	return nil
}

// ErrWoken means that a wait at the gate has ended because the client has sent something or left.
var ErrWoken = errors.New("session: the wait for a pause has ended")

// disconnectPollInterval is how often a client at the gate is checked for a disconnect. No goroutine reads a
// client that has sent only a part of its request.
const disconnectPollInterval = 250 * time.Millisecond

// AwaitResume waits until no pause applies to the client, and returns the gate's verdict then. The
// wait times out at since + v.Wait. The error is ErrWoken or a *refusal.Error.
func (c *Conn) AwaitResume(v *Verdict, since time.Time, wake <-chan struct{}) (*Verdict, error) {
	poll := time.NewTicker(disconnectPollInterval)
	defer poll.Stop()
	timeout := time.NewTimer(v.Wait - time.Since(since))
	defer timeout.Stop()
	for ; v != nil && v.Pause != ""; v = c.Pass.Check() {
		if err := c.awaitChange(v, poll.C, timeout.C, wake); err != nil {
			if e := (*refusal.Error)(nil); errors.As(err, &e) {
				e.Waited = time.Since(since)
			}
			return nil, err
		}
	}
	return v, nil
}

// awaitChange waits until pauses or the mapping change.
func (c *Conn) awaitChange(v *Verdict, poll, timeout <-chan time.Time, wake <-chan struct{}) error {
	c.Usage.SetPaused(true)
	defer c.Usage.SetPaused(false)
	for {
		select {
		case <-v.Changed:
			return nil
		case <-wake:
			return ErrWoken
		case <-timeout:
			return c.Error(refusal.ClientPaused, nil, v.Pause)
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
