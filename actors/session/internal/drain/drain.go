// Package drain decides when a drain may disconnect a client: outside a transaction, at a moment
// that suits its driver. A client that would lose session state gets the whole drain timeout.
// All times are ages of the client's connection.
package drain

import (
	"cmp"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/internal/refusal"
)

const (
	// maxWait is how long a drain waits for a suitable moment. Clients with driver.DrainLate
	// get all the time that the drain has.
	maxWait = 5 * time.Second
	// deadlineMargin is how long before the drain's deadline a client with session state is
	// disconnected between two requests, rather than during one.
	deadlineMargin = time.Second
	// recheckInterval is the longest interval between two checks of a client that a drain waits for.
	recheckInterval = 250 * time.Millisecond
)

// State is the drain state of one client. It is not safe for concurrent use.
type State struct {
	active          *activeDrain  // nil: the client is not being drained
	bytesBefore     uint64        // bytes sent to the client before its last request
	identityHoldEnd time.Duration // when the client's identity hold ends
	stateful        bool          // the service has reported state that a reconnect would lose
	lastStep        Step
}

// activeDrain is a drain in progress.
type activeDrain struct {
	cause        refusal.Cause
	timerSet     bool          // a timer is set to check the client again
	deadline     time.Duration // when all clients must be disconnected; 0 means no deadline
	disconnectBy time.Duration // when a stateless client is disconnected, however briefly idle; 0 until set
}

// Session is the part of a client's session state that client.Conn tracks.
type Session struct {
	Pinned           bool
	EmptyTransaction bool // a transaction is open, and nothing has run in it
}

// Idle describes a client that is idle outside a transaction.
type Idle struct {
	Session
	Driver     driver.DrainStyle
	Since      time.Duration
	BytesOut   uint64 // bytes sent to the client so far
	PacketSize int
	HasBackend bool
	InTransit  bool // data to or from the client has not been read yet
}

// Begin starts or updates the drain. A cause of 0 means refusal.Draining, and a deadline of 0
// keeps the current one.
func (s *State) Begin(cause refusal.Cause, deadline time.Duration) {
	if s.active == nil {
		s.active = new(activeDrain)
	}
	s.active.cause, s.active.deadline = cmp.Or(cause, refusal.Draining), cmp.Or(deadline, s.active.deadline)
}

// Active reports whether the client is being drained.
func (s *State) Active() bool { return s.active != nil }

// Cause returns the reason of an Active drain.
func (s *State) Cause() refusal.Cause { return s.active.cause }

// BeginExchange records how many bytes the client was sent before an exchange.
func (s *State) BeginExchange(bytesOut uint64) { s.bytesBefore = bytesOut }

// NoteRequest records the Step of the client's latest request. An application's BEGIN counts as
// session state, but a driver's automatic BEGIN does not. If the driver begins transactions with
// SQL text (beginsByText), a BEGIN right after a COMMIT or ROLLBACK is taken to be automatic.
func (s *State) NoteRequest(step Step, beginsByText bool) {
	if step == stepBegin && s.lastStep == stepEnd && beginsByText {
		step = stepOther
	}
	s.lastStep = step
}

// EndExchange records when the identity hold ends, and whether the client has session state.
func (s *State) EndExchange(holdUntil time.Duration, stateful bool) {
	s.identityHoldEnd, s.stateful = holdUntil, stateful
}

// Stateful reports whether the application would lose state if it were disconnected.
func (s *State) Stateful(c Session) bool {
	return s.stateful || c.Pinned || s.lastStep == stepBegin && c.EmptyTransaction
}

// disconnectDeadline returns when the drain stops waiting for a suitable moment to disconnect the
// client, or 0 if that time is not set yet. A client with session state has until just before the
// drain's own deadline.
func (s *State) disconnectDeadline(c Session) time.Duration {
	if s.active.deadline != 0 && s.Stateful(c) {
		return max(s.active.deadline-deadlineMargin, 1)
	}
	return s.active.disconnectBy
}

// Overdue reports whether an Active drain must disconnect the client right after its response.
func (s *State) Overdue(c Session, now time.Duration) bool {
	limit := s.disconnectDeadline(c)
	return limit != 0 && now > limit
}

// Postpone reports whether the drain must wait before it disconnects an idle client. The drain must
// be Active. It waits, at most until disconnectDeadline, in these cases:
//
//   - The client has session state.
//   - The client has not been idle long enough for its driver.
//   - The client's identity hold has not ended.
//   - Data is in transit.
//
// If timer is not 0, the caller must wait that long, call TimerFired, and check the client again.
// Postpone asks for only one timer at a time.
func (s *State) Postpone(c Idle, now time.Duration) (postponed bool, timer time.Duration) {
	o, stateful := s.active, s.Stateful(c.Session)
	if o.disconnectBy == 0 && (!stateful || o.deadline == 0) {
		o.disconnectBy = now + o.waitLimit(c.Driver, now)
	}
	limit := s.disconnectDeadline(c.Session)
	left := c.Since + s.requiredIdleTime(c, limit-now) - now
	switch {
	case stateful:
		left = limit - now
	case c.HasBackend:
		left = max(left, s.identityHoldEnd-now)
	}
	if left <= 0 && c.InTransit {
		left = driver.ShortPause
	}
	switch {
	case now > limit || left <= 0:
		return false, 0
	case o.timerSet:
		return true, 0
	}
	o.timerSet = true
	return true, min(left, limit-now, recheckInterval) + time.Millisecond
}

// TimerFired lets Postpone ask for another timer.
func (s *State) TimerFired() { s.active.timerSet = false }

// requiredIdleTime returns how long the client must be idle before it is disconnected. The second
// argument is how much longer the drain can wait.
//
// On some systems a TCP reset discards data that the application has not read yet. So if time
// allows, a DrainByReset client gets longer to read a response of several packets.
func (s *State) requiredIdleTime(c Idle, left time.Duration) time.Duration {
	long := c.BytesOut-s.bytesBefore > uint64(c.PacketSize)
	if c.Driver == driver.DrainByReset && long && left > maxWait/2 {
		return driver.LongPause
	}
	return c.Driver.Pause()
}

// waitLimit returns how much longer the drain may wait for a suitable moment to disconnect the client.
func (o *activeDrain) waitLimit(d driver.DrainStyle, now time.Duration) time.Duration {
	if o.deadline == 0 {
		return maxWait
	}
	left := (o.deadline - now) * 9 / 10 // disconnecting between two requests is better than during one
	if d == driver.DrainLate {
		return left
	}
	return min(left, maxWait)
}
