package client

import (
	"errors"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/refusal"
)

// Close ends the session. Only the first call counts. The arguments are the state of the backend and
// the reason, which is nil for a normal disconnect. A cause from SetCause or a timeout replaces err.
//
// Only a goroutine that knows the backend's state may call Close. Others call Interrupt.
func (c *Conn) Close(how bucket.GiveBack, err error) {
	c.mu.Lock()
	if c.closed.Swap(true) {
		c.mu.Unlock()
		return
	}
	if c.cause != nil {
		err = c.cause
	}
	now := c.Age()
	lost := c.writeLostByClose(err)
	c.countInterrupted()
	c.setPhase(phase.Done, now)
	c.host.changes.end(c)
	ticket, parked := c.parking.leave()
	service := c.service
	c.mu.Unlock()
	if parked {
		c.host.Poller.Remove(ticket)
	}
	if lost.outcome != "" {
		c.logLostWrite(lost, closeReason(err))
	}
	if c.Tracing() && c.Bucket() != nil {
		c.Trace(disconnectLine(c.Usage.Read(now), how, err))
	}
	c.Usage.Close(now, c.Pins.Any())
	how = service.Close(how)
	c.Pins.Close()
	if c.claimSocket() {
		// The socket closes first, so that TLS sends no close_notify. FreeTDS hangs after one, SqlClient assumes that
		// a readable connection is open, and a stalled client has no room for it. TDS itself shows a truncation.
		_ = c.socket.Close()
		_ = c.Wire.stream.Close()
	}
	service.Finish(func() { c.owner.Closed(how, err) })
}

// Closed reports whether Close has been called.
func (c *Conn) Closed() bool { return c.closed.Load() }

// Interrupt ends the session from outside. The goroutine that reads the client
// finds the socket closed, and the client's Service then ends the session.
func (c *Conn) Interrupt(cause error) {
	c.SetCause(cause)
	c.unblock(false)
}

// SetCause records why the session ends, unless a cause is already set. Call it before sending a
// fatal error. The client disconnects when it gets the error, so the reading goroutine may call
// Close first, without knowing the cause.
func (c *Conn) SetCause(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cause == nil {
		c.cause = cause
	}
}

// Abandon closes the client's socket and interrupts the service, so that no socket outlives the
// session's actor. It is called when the actor has stopped. reason is nil after a normal stop.
func (c *Conn) Abandon(reason error) {
	c.mu.Lock()
	if reason != nil {
		c.cause = reason
	}
	c.mu.Unlock()
	c.unblock(true)
	if b := c.Bucket(); b != nil {
		c.Pins.EndDedicated(b.Pins)
	}
}

func (c *Conn) unblock(final bool) {
	service := c.Service()
	if c.claimSocket() {
		_ = c.socket.Close()
	}
	service.Interrupt(final)
	c.unpark()
}

// Disconnect closes the client's socket, which unblocks its reader and its writers. The service
// still reads the rest of the response, and then calls Close.
func (c *Conn) Disconnect() {
	c.mu.Lock()
	c.gone = true
	c.mu.Unlock()
	_ = c.socket.Close()
}

// Left reports, without reading, whether the client has disconnected or been interrupted.
func (c *Conn) Left() bool {
	c.mu.Lock()
	interrupted := c.cause != nil
	c.mu.Unlock()
	return interrupted || hungUp(c.socket)
}

// BackendFailed closes the client's connection because its backend was lost (see
// Loss). If notify is set, the client gets the error first. That is possible only
// between responses: in the middle of one, the error would look like data.
func (c *Conn) BackendFailed(loss *refusal.Error, notify bool) {
	if c.Closed() {
		return
	}
	if why := c.Wire.timeoutError.Load(); why != nil { // the server did not acknowledge the cancel
		if notify && !c.Wire.errorSent {
			c.Wire.Fatal(why)
		}
		c.Close(bucket.Broken, why)
		return
	}
	cause := loggedLoss(loss)
	if notify {
		c.SetCause(cause)
		c.Wire.Fatal(loss)
	}
	account{&c.Profile}.addRefusal(loss)
	c.Close(bucket.Broken, cause)
}

// loggedLoss returns the error to log for a lost backend or slot.
func loggedLoss(e *refusal.Error) error {
	switch {
	case e.Err == nil:
		return e
	case e.Cause == refusal.SlotLost:
		return &LostError{"slot", e.Err}
	}
	return &LostError{"backend", e.Err}
}

// ErrOutOfSync is logged for a client that is disconnected because of its backend's last response.
var ErrOutOfSync = errors.New("session: the connection cannot be used after its last response")

// LostError reports that the client, the backend or the slot was lost.
type LostError struct {
	Side string // "client", "backend" or "slot"
	Err  error
}

func (l *LostError) Error() string { return l.Side + " lost: " + l.Err.Error() }

func (l *LostError) Unwrap() error { return l.Err }

// ClientLost wraps an error of the client's socket. It returns nil for nil.
func ClientLost(err error) error {
	if err == nil {
		return nil
	}
	return &LostError{"client", err}
}
