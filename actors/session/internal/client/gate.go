package client

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/gate"
)

// A request that starts outside a server transaction first passes the gate: it waits while a pause
// applies to its client, and it must not run on a bucket that the mapping no longer names.
//
// A connection becomes busy before it looks at the gate, and an operator's pause is published
// before it looks at connections. So either the request sees the pause, or the pause sees the
// request and waits for it.

// Gate knows a node's pauses and its mapping.
type Gate interface {
	// Epoch changes whenever either does. It is never 0.
	Epoch() uint32
	// Check decides on a client.
	Check(c *Conn) Verdict
	// CheckPlace decides on one database that a client enters.
	CheckPlace(c *Conn, place gate.Place) Verdict
	// Local reports whether the mapping assigns a database to the client's bucket.
	Local(c *Conn, database string) bool
}

// Verdict is the gate's decision. With neither Pause nor Moved, the request may run.
type Verdict struct {
	Epoch uint32 // in which it holds; 0: only for now

	Pause   string          // that applies to the client; "": none
	Wait    time.Duration   // how long a request may wait for its end
	Changed <-chan struct{} // closed when pauses change
	// Lapsed means that the node may have been excluded from its fleet. No pause has waited for its
	// transactions, so they must not continue either.
	Lapsed bool

	Moved string // how the mapping differs from the client's bucket; "": it does not
	To    string // the bucket to which the client's login goes now; "": it has not changed
	// SameServer means that To has the server of the client's bucket, so that a client that
	// cannot follow may stay.
	SameServer bool
}

// Open reports whether the request may run.
func (v *Verdict) Open() bool { return v.Pause == "" && v.Moved == "" }

// gateOpen reports whether nothing has changed since the client last passed.
func (c *Conn) gateOpen() bool {
	return c.host.Gate == nil || c.cleared.Load() == c.host.Gate.Epoch()
}

// CheckGate returns the verdict on a request outside a transaction, or nil if it may run.
func (c *Conn) CheckGate() *Verdict {
	if c.gateOpen() {
		return nil
	}
	v := c.host.Gate.Check(c)
	if v.Open() {
		c.cleared.Store(v.Epoch)
		return nil
	}
	return &v
}

// CannotFollow returns the error for a client whose bucket is no longer the right one. It returns
// nil, and lets the client pass from now on, if both buckets have the same server.
func (c *Conn) CannotFollow(v *Verdict, why string) *refusal.Error {
	if v.SameServer {
		c.cleared.Store(v.Epoch)
		return nil
	}
	return c.Error(refusal.Moved, nil, v.Moved+", and "+why)
}

// CheckTransaction is the gate for a request inside a transaction, which has some descriptor. The
// transaction that is open when its client is found to have moved may finish. Another one was begun
// in the same request that ended it, and gets an error. So does a request that ends the transaction
// by a reset.
func (c *Conn) CheckTransaction(descriptor uint64, resets bool) *refusal.Error {
	v := c.CheckGate()
	if v != nil && v.Lapsed {
		return c.Error(refusal.SlotLost, nil, "")
	}
	if v == nil || v.Moved == "" {
		return nil
	}
	w := c.loadPlaces()
	if resets || w.finishing != 0 && w.finishing != descriptor {
		return c.CannotFollow(v, "the client has begun another transaction on the old server")
	}
	if w.finishing != descriptor {
		w.finishing = descriptor
		c.storePlaces(w)
	}
	return nil
}

// ErrWoken means that a wait at the gate has ended because the client has sent something or left.
var ErrWoken = errors.New("session: the wait for a pause has ended")

// leftPoll is how often a client is checked that waits at the gate. Nobody reads one that has sent
// only a part of its request.
const leftPoll = 250 * time.Millisecond

// AwaitResume waits until no pause applies to the client, and returns the gate's verdict then. The
// wait is bounded from since on. The error is ErrWoken or a *refusal.Error.
func (c *Conn) AwaitResume(v *Verdict, since time.Time, wake <-chan struct{}) (*Verdict, error) {
	poll := time.NewTicker(leftPoll)
	defer poll.Stop()
	timeout := time.NewTimer(v.Wait - time.Since(since))
	defer timeout.Stop()
	for ; v != nil && v.Pause != ""; v = c.CheckGate() {
		if err := c.hold(v, poll.C, timeout.C, wake); err != nil {
			if e := (*refusal.Error)(nil); errors.As(err, &e) {
				e.Waited = time.Since(since)
			}
			return nil, err
		}
	}
	return v, nil
}

// hold waits until pauses or the mapping change.
func (c *Conn) hold(v *Verdict, poll, timeout <-chan time.Time, wake <-chan struct{}) error {
	c.setHeld(true)
	defer c.setHeld(false)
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

func (c *Conn) setHeld(held bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held = held; held {
		c.times.askedAt = max(c.Age(), 1)
	} else {
		c.times.endWait(c.Age(), bucket.Grant{Err: bucket.ErrWithdrawn})
	}
}

// Activity is what a pause needs to know of a client.
type Activity struct {
	Active  bool // it has a request that has passed the gate, or an open transaction
	Waiting bool // at the gate
	Holds   bool // a backend
}

// Activity returns what the client is doing now.
func (c *Conn) Activity() Activity {
	c.mu.Lock()
	a := Activity{Waiting: c.held, Holds: c.backend.attached && c.phase != phaseDone}
	a.Active = c.phase == phaseBusy && !c.held || c.tran.open()
	console, lane := c.mode == ModeConsole, c.lane
	c.mu.Unlock()
	if console {
		return Activity{}
	}
	// A branch begins only while the client's own request runs, so it is looked for afterwards.
	a.Active = a.Active || lane.Besides() > 0
	return a
}
