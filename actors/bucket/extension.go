package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/wait"
)

// A request with an active wait.Extension stays in the queue beyond its deadline, and joins it even if
// it is full. Rules that take a fraction of the queue timeout still use the deadline.

// expiry returns when r must stop waiting.
func (r *Request) expiry() time.Time { return later(r.deadline, r.extendedTo) }

// expired reports whether r may wait no longer.
func (r *Request) expired(now time.Time) bool { return !r.expiry().After(now) }

// updateExpiry brings r's expiry up to date, and never makes it earlier. The queue keeps the old expiry until that
// passes; refuseTimedOut then queues r again with the new one.
func (s *state) updateExpiry(r *Request) {
	e := &r.Extension
	if e.Scope == wait.Never || r.finished { // after the reply, the session owns the extension
		return
	}
	if s.paused && !r.expiryUpdatedAt.IsZero() {
		e.NotePause(s.now.Sub(r.expiryUpdatedAt))
	}
	r.expiryUpdatedAt = s.now
	if !e.Active() && (s.reach.outageFor(r) != nil || s.hasSlowLogin(r)) {
		e.NoteOutage()
	}
	r.extendedTo = later(r.extendedTo, e.Deadline(s.now, r.deadline.Sub(r.arrived)))
	if s.paused && e.Active() { // extend by at least a tick, or a nearly expired request would keep waking the governor
		r.extendedTo = later(r.extendedTo, s.now.Add(tickInterval))
	}
}

// hasSlowLogin reports whether a login to r's database gets no response. A server that drops packets
// shows no other sign of its outage until connection_timeout.
func (s *state) hasSlowLogin(r *Request) bool {
	return s.reach.slowLogins > 0 && slices.ContainsFunc(s.conns.dials, func(d *dial) bool { return d.slow() && d.to == destinationOf(&r.Key) })
}

// updateExpiries runs at each tick, and just before a pause begins or ends.
func (s *state) updateExpiries() {
	s.queue.extendedWaiters = 0
	for _, r := range s.pending {
		s.updateExpiry(r)
		if r.Extension.Active() && !r.deadline.After(s.now) {
			s.queue.extendedWaiters++
		}
	}
}
