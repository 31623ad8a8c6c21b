package bucket

import (
	"time"

	"sluice.internal/sluice.git/backend"
)

// maxFitCandidates limits how many idle connections of a pool key, and how many pool keys, are compared to find the best fit.
const maxFitCandidates = 32

// fit ranks an idle connection for a request, by the round trips that the request would wait for.
type fit uint8

// Values of fit, from best to worst.
const (
	fitOwn          fit = iota // the requesting session used the connection last
	fitSetUp                   // the batch that applies the request's settings was sent in advance
	fitOwnPending              // the session used the connection last, and its reset may still be running
	fitPending                 // like fitSetUp, but that batch may still be running
	fitSameSettings            // the connection's last user had the same settings
	fitOther
	fitOtherSetUp // a batch with other settings was sent in advance, and would be wasted
)

// setupTime is a generous estimate of how long a setup batch takes at a given round-trip time.
func setupTime(roundTrip time.Duration) time.Duration { return 2*roundTrip + 2*time.Millisecond }

func fitOf(c *backend.Conn, r *Request) fit {
	s := &c.Session
	own, alike := s.Owner == uint64(r.Session), s.Print == r.Print
	pending := s.Unread && r.arrived.Sub(c.IdleSince) < setupTime(s.RoundTrip)
	switch {
	case own && alike && pending:
		return fitOwnPending
	case own:
		return fitOwn
	case alike && pending:
		return fitPending
	case alike && s.Unread:
		return fitSetUp
	case alike:
		return fitSameSettings
	case s.Unread:
		return fitOtherSetUp
	}
	return fitOther
}

// choice is an idle connection, with its fit for a request.
type choice struct {
	in  *idleStack
	at  int
	fit fit
}

func (c choice) conn() *backend.Conn { return c.in.conns[c.at] }

// beats reports whether r should take c rather than a connection that became idle later. Among equals the newest wins,
// so that a surplus stays idle, unless its setup batch may still be running.
func (c choice) beats(newer choice, r *Request) bool {
	if c.fit != newer.fit {
		return c.fit < newer.fit
	}
	last := newer.conn()
	mayBeSlow := c.fit == fitSetUp && r.arrived.Sub(last.IdleSince) < 2*setupTime(last.Session.RoundTrip)
	return c.fit == fitPending || c.fit == fitOtherSetUp || mayBeSlow
}

// bestFor returns the connection that fits r best. The stack must not be empty.
func (s *idleStack) bestFor(r *Request) choice {
	top := len(s.conns) - 1
	last := max(0, top-maxFitCandidates+1)
	if r.SameConn {
		last = 0
	}
	best := choice{s, top, fitOf(s.conns[top], r)}
	for at := top - 1; at >= last && best.fit != fitOwn; at-- {
		if c := (choice{s, at, fitOf(s.conns[at], r)}); c.beats(best, r) {
			best = c
		}
	}
	return best
}

// takePrepared takes the idle connection that is set up for r, whichever driver has opened it. It returns nil if there is none.
func (s *state) takePrepared(r *Request, now time.Time) *backend.Conn {
	idle := &s.conns.idle
	takesEquivalent := r.Trusted && !r.Background && !r.Dedicated && r.Negotiated != ""
	if !takesEquivalent || len(idle.byKey) < 2 || len(idle.byKey) > maxFitCandidates {
		return nil
	}
	var best choice
	for _, in := range idle.byKey {
		if len(in.conns) == 0 || in.conns[0].Key.User != r.Key.User {
			continue
		}
		c := in.bestFor(r)
		if c.fit > fitPending || !servesAlike(c.conn(), r) || s.blockedByReservation(in, r) {
			continue
		}
		if best.in == nil || c.preferredTo(best, r) {
			best = c
		}
	}
	if best.in == nil || !s.hasVerifiedLogin(r, now) {
		return nil
	}
	return idle.takeAt(best.in, best.at)
}

// preferredTo is like beats for two connections in any order.
func (c choice) preferredTo(other choice, r *Request) bool {
	if c.conn().IdleSince.After(other.conn().IdleSince) {
		return !other.beats(c, r)
	}
	return c.beats(other, r)
}
