package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/backend"
)

// Replacing a connection takes a close, a TCP handshake, PRELOGIN and TLS before the login. None of
// these depends on the client. While replacements are frequent, the bucket therefore closes its least
// needed connections early, and opens spares in their slots: connections that are ready for LOGIN7.
//
// Only a replacement starts a spare, so a quiet pool opens none. A spare does not let a request bypass
// the rate limit on replacements.

// spare is a connection without a login. It has a slot from the start of its handshake. A dial may
// take it over before the handshake is complete.
type spare struct {
	poolKey   backend.Key // the pool key of the request that caused the spare, which selects the server
	federated bool
	began     time.Time
}

// sparePlan is the state that decides when to open spares. The spares themselves are in type connections.
type sparePlan struct {
	enabled bool
	demand  spareDemand
	planned []*spare // spares that wait for a connection to close
}

type (
	// doOpenSpare starts a spare's handshake. The governor then gets a spareOpened message.
	doOpenSpare struct{ spare *spare }
	// doCloseSpare closes a spare. The governor then gets a "closed" message.
	doCloseSpare struct {
		spare         *spare
		slotRecipient *Request // the request that takes over the slot; may be nil
		abort         bool
	}
)

func (doOpenSpare) effect()  {}
func (doCloseSpare) effect() {}

// hasReplaceableSlot reports whether a full pool has a slot that a login can take over.
func (cs *connections) hasReplaceableSlot() bool {
	return len(cs.spares) > 0 || cs.idle.unreservedCount() > 0
}

// takeSpare removes the oldest spare. Its slot stays taken.
func (cs *connections) takeSpare() *spare {
	p := cs.spares[0]
	cs.spares = slices.Delete(cs.spares, 0, 1)
	return p
}

// countsForSpares reports whether r's login shows a demand for spares: a connected client has no connection that it
// could wait for, or a password that the server has accepted before needs a check.
func (cs *connections) countsForSpares(r *Request) bool {
	return r.check != nil || r.Trusted && !r.Background && !cs.hasAtLeast(1, r)
}

// openFor finds a slot for r, in which a connection is then opened. The pool must have a free or
// replaceable slot.
func (s *state) openFor(r *Request) (out []effect) {
	cs := &s.conns
	full := cs.open >= s.limit()
	unavoidable := s.sparePlan.enabled && (full || len(cs.spares) > 0) && cs.countsForSpares(r)
	if unavoidable {
		s.sparePlan.demand.recordReplacement(r, s.now)
	}
	switch {
	case len(cs.spares) > 0 && !r.Dedicated:
		out = s.useSlot(r)
		cs.dials[len(cs.dials)-1].spare = cs.takeSpare()
	case !full:
		cs.takeSlot()
		out = s.useSlot(r)
	case cs.idle.unreservedCount() == 0: // r needs a dedicated lease, which cannot use a spare: close one for its slot
		s.sparePlan.demand.recordAbandoned()
		cs.slotRecipients = append(cs.slotRecipients, r)
		out = []effect{doCloseSpare{spare: cs.takeSpare(), slotRecipient: r}}
	default:
		if !r.Dedicated {
			s.reach.addPendingLogin(destinationOf(&r.Key))
		}
		out = []effect{cs.closeAndTransfer(s.takeForEviction(), r)}
	}
	if unavoidable {
		out = append(out, s.planSpares(r)...)
	}
	return out
}

// takeForEviction removes the least needed idle connection, which the caller must close.
func (s *state) takeForEviction() *backend.Conn {
	c := s.keyUsage.takeLeastNeeded(&s.conns, s.now)
	s.sparePlan.demand.recordEviction(c)
	return c
}

// planSpares starts up to two spares after a replacement for r, so that their number can grow.
func (s *state) planSpares(r *Request) (out []effect) {
	if !s.mayOpenSpare() {
		return nil
	}
	missing := s.sparePlan.demand.targetCount(s.limit()) - len(s.conns.spares) - len(s.sparePlan.planned)
	for range min(missing, 2) {
		_, with := s.credentials(r)
		p := &spare{poolKey: r.Key, federated: with != nil && with.Federated()}
		switch {
		case s.conns.open < s.limit():
			out = append(out, s.openSpare(p))
		case s.conns.idle.unreservedCount() > 1:
			closing := s.close(s.takeForEviction(), "evicted").(doClose)
			closing.plannedSpare = p
			s.sparePlan.planned = append(s.sparePlan.planned, p)
			out = append(out, closing)
		}
	}
	return out
}

func (s *state) mayOpenSpare() bool {
	return !s.halted() && !s.reach.degraded() && s.conns.exempt.all == 0
}

func (s *state) openSpare(p *spare) effect {
	p.began = s.now
	s.conns.takeSlot()
	s.conns.spares = append(s.conns.spares, p)
	return doOpenSpare{p}
}

// handleClosedForSpare handles the completion of a doClose that has freed a slot for p.
func (s *state) handleClosedForSpare(p *spare) (out []effect) {
	s.conns.finishClose()
	if at := slices.Index(s.sparePlan.planned, p); at >= 0 {
		s.sparePlan.planned = slices.Delete(s.sparePlan.planned, at, at+1)
		if s.conns.open < s.limit() && s.mayOpenSpare() {
			out = append(out, s.openSpare(p))
		}
	}
	return append(out, s.serveNext()...)
}

// handleSpareOpened handles the result of a doOpenSpare. A failure opens no circuit breaker: only
// logins decide whether the server is reachable.
func (s *state) handleSpareOpened(p *spare, err error) []effect {
	if err == nil {
		s.sparePlan.demand.recordHandshake(s.now.Sub(p.began))
		return nil
	}
	return s.closeSparesIf(false, func(o *spare) bool { return o == p })
}

func (s *state) closeSparesIf(abort bool, due func(*spare) bool) (out []effect) {
	s.conns.spares = slices.DeleteFunc(s.conns.spares, func(p *spare) bool {
		if !due(p) {
			return false
		}
		s.conns.closing++
		s.sparePlan.demand.recordAbandoned()
		out = append(out, doCloseSpare{spare: p, abort: abort})
		return true
	})
	return out
}

// closeSpares closes all spares, and cancels the planned ones.
func (s *state) closeSpares() []effect {
	s.sparePlan.planned = nil
	return s.closeSparesIf(false, func(*spare) bool { return true })
}

func (s *state) expireSpares() []effect {
	return s.closeSparesIf(false, func(p *spare) bool { return s.now.Sub(p.began) >= spareLifetime })
}

// shrink closes unused connections above the limit. Spares go last, because the next logins can use
// them, whereas closing one abandons its handshake.
func (s *state) shrink(abort bool) []effect {
	s.updateCatalogProtection(nil)
	out := s.conns.shrink(s.limit(), abort)
	return append(out, s.closeSparesIf(abort, func(*spare) bool { return s.conns.surplus(s.limit()) > 0 })...)
}
