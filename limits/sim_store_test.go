package limits

import (
	"maps"
	"slices"
	"time"
)

// snapshot saves copies of the ledger, for a store that restarts with old data.
func (w *world) snapshot() {
	s := w.store
	if s.up {
		s.snapshots = append(s.snapshots, s.ledger.clone())
		if len(s.snapshots) > 40 {
			s.snapshots = s.snapshots[1:]
		}
	}
	w.lowerDrainedBounds()
	w.after(300*time.Millisecond, w.snapshot)
}

func (l *Ledger) clone() *Ledger {
	c := *l
	c.sessions, c.known, c.buckets = map[Session]*account{}, maps.Clone(l.known), map[string]*pool{}
	for s, a := range l.sessions {
		b := *a
		b.pins, b.moved = maps.Clone(a.pins), slices.Clone(a.moved)
		c.sessions[s] = &b
	}
	for n, p := range l.buckets {
		q := &pool{limit: p.limit, shares: map[Session]*share{}}
		for s, x := range p.shares {
			y := *x
			q.shares[s] = &y
		}
		c.buckets[n] = q
	}
	return &c
}

// callLedger delivers a call to the store, and the reply to the node. The op may be
// executed without a reply, and may be executed again later.
func (p *proc) callLedger(c CallLedger) {
	w := p.h.w
	done := false
	answer := func(a Answer) {
		if !done {
			done = true
			p.step(a)
		}
	}
	by := p.h
	if c.Via != "" {
		by = nil
		for _, o := range w.hosts {
			if o.proc != nil && o.proc.alive && o.proc.node.self == c.Via && !w.cut[[2]int{p.h.index, o.index}] {
				by = o
			}
		}
	}
	p.later(time.Second, func() { answer(Answer{Call: c.Call, Failed: true}) })
	if w.storeRefuses && !w.store.up {
		p.later(time.Millisecond, func() { answer(Answer{Call: c.Call, Failed: true}) })
	}
	if by == nil {
		return
	}
	if w.lacksTurns {
		c.Op = withoutTurns(c.Op)
	}
	attempt := func(reply bool) {
		st := w.storeFor(by)
		if st == nil || !st.up {
			return
		}
		r := st.ledger.Do(c.Op, st.replid)
		if w.executed != nil {
			w.executed(c.Op)
		}
		if w.trace != nil {
			w.trace("    done for %s call %d %T: %+v", p.node.session, c.Call, c.Op, r)
		}
		if reply && !w.chance(w.loss) && !w.noStore[by.index] {
			w.after(w.storeDelay(), func() { p.later(0, func() { answer(Answer{Call: c.Call, Reply: r}) }) })
		}
	}
	if !w.chance(w.loss) {
		w.after(w.storeDelay(), func() { attempt(true) })
	}
	if !w.calm && w.chance(0.02) {
		w.after(w.upTo(12*time.Second), func() { attempt(false) })
	}
}

// withoutTurns returns an op without the numbers that turns and headroom need.
func withoutTurns(op Op) Op {
	s, isSync := op.(Sync)
	if !isSync {
		return op
	}
	s.Items = slices.Clone(s.Items)
	for at, i := range s.Items {
		s.Items[at] = Item{Bucket: i.Bucket, Return: i.Return, Demand: i.Demand - i.Spare, Age: i.Age, Ahead: i.Ahead, Moves: i.Moves, Fixed: i.Fixed}
	}
	return s
}

func (w *world) storeDelay() time.Duration {
	if w.now < w.slowUntil {
		return w.upTo(3 * time.Second)
	}
	return w.delay() / 2
}

// storeFor returns the store that h reaches, which may be a replaced master.
func (w *world) storeFor(h *host) *store {
	switch {
	case w.noStore[h.index]:
		return nil
	case w.oldMaster != nil && w.now < w.oldMasterUntil && h.index%2 == 0:
		return w.oldMaster
	}
	return w.store
}
