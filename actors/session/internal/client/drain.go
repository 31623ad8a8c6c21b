package client

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/drain"
	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/refusal"
)

// Drain disconnects the client as soon as it is idle and has no session state to lose. A cause
// of 0 means refusal.Draining. deadline is when the node's own drain ends, and may be zero.
func (c *Conn) Drain(cause refusal.Cause, deadline time.Time) {
	var age time.Duration
	if !deadline.IsZero() {
		age = max(deadline.Sub(c.acceptedAt), 1)
	}
	c.mu.Lock()
	c.drain.Begin(cause, age)
	c.mu.Unlock()
	c.ResumeDrain()
}

// minIdleForSilentDrain is the idle time after which a disconnect is unlikely to race with a request.
const minIdleForSilentDrain = 2 * time.Second

// DrainIfUnnoticed drains the client only if the application will not notice. The driver must
// support session recovery. The client must have been idle for minIdleForSilentDrain, with no
// transaction or other state to lose.
func (c *Conn) DrainIfUnnoticed(cause refusal.Cause) (drained bool) {
	c.mu.Lock()
	unnoticed := c.isRecoverable() && c.Age()-c.phaseStart >= minIdleForSilentDrain
	c.mu.Unlock()
	if unnoticed {
		c.Drain(cause, time.Time{})
	}
	return unnoticed
}

// WouldRecover reports whether the client's driver would recover its session if a drain began now.
func (c *Conn) WouldRecover() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isRecoverable() && !c.drain.Active() && c.Age()-c.phaseStart >= c.Quirks().Drain.RecoversAfter()
}

// isRecoverable reports whether the client is idle, and session recovery covers all of its
// state. The caller must hold mu.
func (c *Conn) isRecoverable() bool {
	return c.movable && c.phase == phase.Idle && !c.tran.open() && !c.drain.Stateful(c.sessionState())
}

// WaitFailed returns the error for a request whose wait for a backend has ended with err. If the node cannot
// serve and sends its clients elsewhere (Host.Releasing), that error closes the connection. If the driver has
// canceled the request, usually at its own timeout, no error can be sent. So the client is also drained.
func (c *Conn) WaitFailed(err error) error {
	why := c.Releasing()
	if why == nil {
		return err
	}
	c.Drain(why.Cause, time.Time{})
	if own, ok := errors.AsType[*refusal.Error](err); ok && !own.Closes() {
		return why.After(own.Waited)
	}
	return err
}

// Releasing returns why the node sends this client elsewhere, or nil.
func (c *Conn) Releasing() *refusal.Error {
	if c.host.Releasing == nil || c.Lane().IsBranch() {
		return nil
	}
	return c.host.Releasing()
}

// Draining reports whether a drain is waiting for the client.
func (c *Conn) Draining() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.drain.Active()
}

// ResumeDrain disconnects the client if a drain is waiting for it and this is a suitable moment.
func (c *Conn) ResumeDrain() {
	if !c.Draining() {
		return
	}
	hello := c.loadHandshake()
	otherStreams, inTransit := hello.lane.Busy(), hasSent(c.socket)
	byReset := hello.quirks.Drain == driver.DrainByReset
	undelivered := byReset && isUndelivered(c.socket) // a TCP reset would discard undelivered data
	c.mu.Lock()
	due := c.phase == phase.Login && !c.loadHandshake().hasLogin ||
		c.phase == phase.Idle && !c.tran.open() && !otherStreams && !c.postponeDrain(inTransit || undelivered)
	reset := due && c.phase == phase.Idle && byReset && !undelivered
	cause := c.drain.Cause()
	// This driver cannot reconnect transparently, so send it the reason. It will read the error as
	// the response to its next request.
	if due && cause == refusal.CredentialExpired && !c.movable && !byReset && hello.lane == nil {
		c.disconnectWithError(c.Error(cause, nil, ""))
		due = false
	}
	c.mu.Unlock()
	if s, ok := c.socket.(interface{ SetLinger(sec int) error }); ok && reset {
		_ = s.SetLinger(0)
	}
	if due {
		c.Interrupt(&refusal.Error{Cause: cause, Node: c.host.Node})
	}
}

// disconnectWithError sends an idle client an error and disconnects it. No request can begin meanwhile. The
// caller must hold mu.
func (c *Conn) disconnectWithError(why *refusal.Error) {
	if c.cause != nil {
		return
	}
	c.cause = why
	c.rollBack(why)
	c.Go(func() {
		c.Wire.Fatal(why)
		c.Interrupt(why)
	})
}

// postponeDrain reports whether an idle client must be left alone for now, and sets a timer to
// check it again. The caller must hold mu.
func (c *Conn) postponeDrain(inTransit bool) bool {
	postponed, timer := c.drain.Postpone(drain.Idle{
		Session: c.sessionState(), Driver: c.Quirks().Drain, Since: c.phaseStart, BytesOut: c.Wire.bytesOut.Load(),
		PacketSize: c.PacketSize(), HasBackend: c.Usage.Attached(), InTransit: inTransit,
	}, c.Age())
	if timer > 0 {
		time.AfterFunc(timer, func() {
			c.mu.Lock()
			c.drain.TimerFired()
			c.mu.Unlock()
			c.ResumeDrain()
		})
	}
	return postponed
}

func (c *Conn) sessionState() drain.Session {
	return drain.Session{Pinned: c.Pins.HasState(), EmptyTransaction: c.tran.state() == EmptyTransaction}
}
