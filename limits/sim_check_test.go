package limits

import (
	"fmt"
	"maps"
	"strings"
	"time"
)

// check verifies the limit, by the server's own count, when a connection opens.
func (w *world) check(s *server, by *proc) {
	bucket, open := s.bucket, len(s.conns)
	w.peak[bucket] = max(w.peak[bucket], open)
	if open <= w.bound[bucket] {
		return
	}
	if w.now < w.paused {
		w.excused++
		return
	}
	text := ""
	for _, h := range w.hosts {
		if p := h.proc; p != nil && p.alive {
			b, g := p.node.buckets[bucket], p.govs[bucket]
			text += fmt.Sprintf("\n    %s %s own %d out %d disputed %d borrowed %d commit %d; open %d (%d closing) slots %d in use %d", p.node.session, p.node.phase, b.owned, b.loans.lentSlots(), b.disputed, b.loans.borrowed(), b.committed, g.open, g.closing, g.slots, g.inUse)
		}
	}
	defer func() { w.violations[len(w.violations)-1] += text }()
	w.violations = append(w.violations, fmt.Sprintf("%.3f s: %s has %d connections, may have %d, the last by %s", w.now.Seconds(), bucket, open, w.bound[bucket], by.node.session))
}

// lowerDrainedBounds lowers w.bound to a bucket's reduced limit once the fleet has adjusted to that
// limit. The ledger and all hosts must have the new limit, and the granted slots must fit it. No
// node may have excess connections, or slots that the ledger does not know of.
func (w *world) lowerDrainedBounds() {
	l := w.store.ledger
	for b, n := range w.limit {
		if w.bound[b] <= n || !w.store.up || !l.open || l.replid != w.store.replid || w.oldMaster != nil && w.now < w.oldMasterUntil {
			continue
		}
		p := l.buckets[b]
		if p == nil || p.limit.Max != n || p.used() > n {
			continue
		}
		settled := true
		for _, h := range w.hosts {
			settled = settled && h.conf[b] == n
			q := h.proc
			if q == nil || !q.alive {
				continue
			}
			bk := q.node.buckets[b]
			a := l.sessions[q.node.session]
			settled = settled && q.govs[b].open <= max(bk.entitled(), 0) && (bk.owned == 0 && bk.loans.borrowed() == 0 || a != nil && !a.booked && q.node.epoch == l.epoch && q.node.ledger.op == nil)
		}
		if settled {
			w.bound[b] = n
		}
	}
}

func (w *world) violation(format string, args ...any) {
	w.violations = append(w.violations, fmt.Sprintf("%.3f s: ", w.now.Seconds())+fmt.Sprintf(format, args...))
}

// realTime returns the true time at which h's clock shows t.
func (h *host) realTime(t time.Duration) time.Duration {
	return time.Duration(float64(t-h.base) / h.rate)
}

// checkSlotCount checks that a node counts no more slots than the ledger records for it.
//
// For a quitting node, only the lent slots count, because its own connections are closed. Its Leave
// may have succeeded unnoticed, and a delayed Join may then have recreated its session with no
// slots.
func (p *proc) checkSlotCount() {
	w, n := p.h.w, p.node
	l := w.store.ledger
	a := l.sessions[n.session]
	if n.phase != phaseJoined || n.epoch != l.epoch || l.replid != w.store.replid || !l.open || a == nil || a.booked || w.disabledRules != 0 || w.now < w.paused || l.epoch == w.store.rolledBack {
		return
	}
	for _, name := range n.names {
		b, moving := n.buckets[name], 0
		for _, x := range b.loans.lent {
			if x.state == lentMoving {
				moving += x.n
			}
		}
		held := 0
		if q := l.buckets[name]; q != nil && q.shares[n.session] != nil {
			held = q.shares[n.session].held
		}
		own := b.owned
		if n.quit {
			own = b.loans.lentSlots()
		}
		if own-moving > held {
			w.violation("%s believes to own %d of %s (%d moving), the ledger has %d", n.session, b.owned, name, moving, held)
		}
	}
}

// checkLoans checks that every loan expires for the borrower before it does for the lender.
func (w *world) checkLoans() {
	if w.disabledRules != 0 || w.now < w.paused {
		return
	}
	for _, h := range w.hosts {
		if h.proc == nil || !h.proc.alive {
			continue
		}
		for _, name := range h.proc.node.names {
			for id, l := range h.proc.node.buckets[name].loans.borrowedLoans {
				w.checkLoan(h, name, id, l)
			}
		}
	}
}

func (w *world) checkLoan(h *host, name, id string, l *borrowedLoan) {
	for _, o := range w.hosts {
		if o.proc == nil || !o.proc.alive || o.proc.node.self != l.from {
			continue
		}
		b := o.proc.node.buckets[name]
		if x := b.loans.lent[id]; x != nil && o.realTime(x.until) < h.realTime(l.until) {
			w.violation("loan %s ends at %s for its lender, at %s for the borrower", id, o.realTime(x.until), h.realTime(l.until))
		}
	}
}

// settle ends all faults, gives every node full demand, and checks that the fleet
// returns to using its whole limit in equal shares.
func (w *world) settle() {
	w.calm, w.loss, w.slowUntil = true, 0, 0
	w.run(w.now + 30*time.Second) // let the faults in progress end
	if w.shouldStop() {
		return
	}
	w.oldMaster, w.loss, w.store.up = nil, 0, true
	clear(w.cut)
	clear(w.noStore)
	for _, h := range w.hosts {
		h.start()
		clear(h.kept)
		for b := range w.limit {
			h.conf[b] = w.limit[b]
		}
		p := h.proc
		p.later(0, func() { p.step(Configure{maps.Clone(Counts(h.conf)), sorted(h.conf)}) })
		for _, b := range sorted(w.limit) {
			h.setDemand(b, 2*w.limit[b])
		}
	}
	w.turnover()
	w.run(w.now + 3*(w.p.Hold+w.p.KeepAlive) + w.p.Lag + 20*w.p.Heartbeat)
	text := ""
	for range 100 { // some message or slot is always in transit, so one good sample is enough
		if w.shouldStop() {
			return
		}
		if text = w.unsettled(); text == "" {
			return
		}
		w.run(w.now + 97*time.Millisecond)
	}
	w.violation("does not recover: %s", text)
}

func (w *world) unsettled() string {
	l := w.store.ledger
	var bad []string
	add := func(format string, args ...any) { bad = append(bad, fmt.Sprintf(format, args...)) }
	if !l.open {
		add("the ledger is not open, missing %v", l.list(List{}, "").Missing)
	}
	if len(l.sessions) != len(w.hosts) {
		add("sessions %v", l.members())
	}
	for _, b := range sorted(w.limit) {
		n := w.limit[b]
		open, least, most := 0, n, 0
		for _, h := range w.hosts {
			x, g := h.proc.node.buckets[b], h.proc.govs[b]
			if h.proc.node.phase != phaseJoined || x.owned != g.inUse || x.loans.lentSlots() > 0 || len(x.loans.lent) > 0 || x.loans.borrowed() > 0 || x.disputed > 0 {
				add("%s %s own %d out %d lent %d borrowed %d disputed %d in use %d", h.proc.node.session, h.proc.node.phase, x.owned, x.loans.lentSlots(), len(x.loans.lent), x.loans.borrowed(), x.disputed, g.inUse)
			}
			open += g.open
			least, most = min(least, g.open), max(most, g.open)
		}
		used, limit := 0, 0
		if p := l.buckets[b]; p != nil {
			used, limit = p.used(), p.limit.Max
		}
		if limit != n || used != n || open != n || most-least > 1 {
			add("%s has limit %d, the ledger has %d and dealt out %d, %d are open, between %d and %d", b, n, limit, used, open, least, most)
		}
	}
	return strings.Join(bad, "\n    ")
}

func (w *world) report(seed uint64) string {
	log := w.log
	if len(log) > 40 {
		log = log[len(log)-40:]
	}
	return fmt.Sprintf("seed %d:\n%s\n%s", seed, strings.Join(log, "\n"), strings.Join(w.violations[:min(len(w.violations), 5)], "\n"))
}

// used returns how many of the bucket's slots the sessions hold.
func (p *pool) used() int {
	n := 0
	for _, s := range p.shares {
		n += s.held
	}
	return n
}
