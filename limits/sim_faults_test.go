package limits

import (
	"maps"
	"slices"
	"time"
)

// injectFaults injects random faults, which the world's seed determines.
func (w *world) injectFaults(until time.Duration, pauses bool) {
	if w.now >= until {
		return
	}
	h := w.hosts[w.rnd.IntN(len(w.hosts))]
	k := w.rnd.IntN(21)
	if len(w.kinds) > 0 {
		k = w.kinds[w.rnd.IntN(len(w.kinds))]
	}
	switch k {
	case 0, 1, 2:
		switch w.rnd.IntN(4) {
		case 0:
			w.fault("%s vanishes", h.name)
			h.vanish()
		case 1:
			w.fault("crash %s", h.name)
			h.crash(false)
		default:
			w.fault("crash %s beside its guard", h.name)
			h.crash(true)
		}
		w.after(w.upTo(15*time.Second), h.start)
	case 3:
		w.leave(h)
	case 4, 5:
		w.restartStore()
	case 6:
		w.failover()
	case 7:
		d := w.upTo(20 * time.Second)
		w.fault("store slow for %s", d)
		w.slowUntil = w.now + d
	case 8, 9, 10:
		d := w.upTo(25 * time.Second)
		w.fault("%s cut from the store for %s", h.name, d)
		w.noStore[h.index] = true
		w.after(d, func() { delete(w.noStore, h.index) })
	case 11:
		w.partition()
	case 12:
		o := w.hosts[w.rnd.IntN(len(w.hosts))]
		d := w.upTo(25 * time.Second)
		w.fault("%s does not hear %s for %s", o.name, h.name, d)
		w.cutFor([][2]int{{h.index, o.index}}, d)
	case 13:
		d := w.upTo(25 * time.Second)
		w.fault("%s cut from all for %s", h.name, d)
		w.noStore[h.index] = true
		w.after(d, func() { delete(w.noStore, h.index) })
		var cuts [][2]int
		for _, o := range w.hosts {
			cuts = append(cuts, [2]int{h.index, o.index}, [2]int{o.index, h.index})
		}
		w.cutFor(cuts, d)
	case 14:
		d := w.upTo(w.p.Guard() / 5) // the guard time must cover a stall of this length
		if pauses {
			d = w.upTo(3 * w.p.Hold)
			w.paused = max(w.paused, w.now+d+w.p.Closing+100*time.Millisecond)
		}
		if p := h.proc; p != nil && p.alive {
			w.fault("%s stopped for %s", h.name, d)
			p.frozenUntil = w.now + d
		}
	case 15:
		w.resize(h)
	case 16:
		d := w.upTo(15 * time.Second)
		w.fault("messages lost for %s", d)
		w.loss = 0.3
		w.after(d, func() { w.loss = 0.01 })
	case 17, 18:
		w.silence(h)
	case 19:
		s := w.servers[sorted(w.limit)[w.rnd.IntN(len(w.limit))]]
		d := w.upTo(w.keepAlive / 2)
		w.fault("the server of %s closes nothing for %s", s.bucket, d)
		s.hang(d)
	case 20:
		w.rollBackStore()
	}
	w.after(200*time.Millisecond+w.upTo(w.pace), func() { w.injectFaults(until, pauses) })
}

// silence partitions h from a server, sometimes during a login.
func (w *world) silence(h *host) {
	s := w.servers[sorted(w.limit)[w.rnd.IntN(len(w.limit))]]
	d := w.upTo(2 * w.keepAlive)
	w.fault("%s and the server of %s do not hear each other for %s", h.name, s.bucket, d)
	if p := h.proc; p != nil && p.alive && w.chance(0.5) {
		p.later(0, func() { p.govs[s.bucket].lostLogin(d) })
		return
	}
	s.silence(h, d)
}

func (w *world) cutFor(pairs [][2]int, d time.Duration) {
	for _, c := range pairs {
		w.cut[c] = true
		w.after(d, func() { delete(w.cut, c) })
	}
}

func (w *world) partition() {
	d := w.upTo(25 * time.Second)
	side := map[int]bool{}
	for _, h := range w.hosts {
		side[h.index] = w.chance(0.5)
	}
	var cuts [][2]int
	for i := range w.hosts {
		for j := range w.hosts {
			if side[i] != side[j] {
				cuts = append(cuts, [2]int{i, j})
			}
		}
	}
	w.fault("partition %v for %s", side, d)
	w.cutFor(cuts, d)
}

// leave shuts h down gracefully: it drops its demand, closes its connections and leaves
// the ledger.
func (w *world) leave(h *host) {
	p := h.proc
	if p == nil || !p.alive || p.quitting {
		return
	}
	w.fault("%s leaves", h.name)
	p.quitting = true
	p.later(0, func() {
		p.step(Drain{})
		for _, b := range sorted(p.govs) {
			g := p.govs[b]
			g.open, g.inUse, g.conns, g.gone = 0, 0, nil, true
		}
		for _, c := range p.connections() {
			c.onDrop = nil
			c.end()
		}
		p.quitWhenEnded()
	})
	w.after(10*time.Second, func() {
		if p.alive {
			h.crash(w.chance(0.5)) // the shutdown timed out
		}
	})
	w.after(10*time.Second+w.upTo(5*time.Second), h.start)
}

// quitWhenEnded returns all slots once no server has a connection of the process.
func (p *proc) quitWhenEnded() {
	if p.h.w.slotMustWait(len(p.connections()) > 0) {
		p.later(5*time.Millisecond, p.quitWhenEnded)
		return
	}
	p.step(Quit{})
}

func (w *world) restartStore() {
	s := w.store
	if !s.up {
		return
	}
	d := w.upTo(20 * time.Second)
	s.up = false
	how := w.rnd.IntN(3)
	w.fault("store down for %s, comes back %s", d, [...]string{"empty", "older", "as it was"}[how])
	w.after(d, func() {
		s.up, s.replid = true, w.tag()
		switch how {
		case 0:
			s.ledger = w.emptyLedger()
		case 1:
			s.ledger = s.snapshots[w.rnd.IntN(len(s.snapshots))].clone()
		}
	})
}

// rollBackStore restores an earlier copy of the ledger but keeps the replication ID, as restoring a
// machine snapshot does. A node can detect this only if it has had a reply since the copy was made,
// which takes one heartbeat. So rollBackStore picks the newest copy that all live nodes would
// detect, and does nothing if there is none.
func (w *world) rollBackStore() {
	s := w.store
	if !s.up {
		return
	}
	for _, old := range slices.Backward(s.snapshots) {
		if old.replid != s.replid || old.epoch != s.ledger.epoch {
			return
		}
		if w.allDetectRollback(old) {
			w.fault("the store is set back, and does not know")
			s.ledger, s.rolledBack = old.clone(), old.epoch
			return
		}
	}
}

// allDetectRollback reports whether every live node would expose a rollback to the old ledger with
// its next Sync. Nodes without a session in the old ledger are ignored.
func (w *world) allDetectRollback(old *Ledger) bool {
	for _, h := range w.hosts {
		if h.proc == nil || !h.proc.alive {
			continue
		}
		n := h.proc.node
		next := Sync{Session: n.session, Seq: n.seq + 1, Ack: n.members.version}
		if n.sync != nil {
			next = *n.sync
		}
		if a := old.sessions[n.session]; a != nil && (n.reassert != nil || !old.rolledBack(a, next)) {
			return false
		}
	}
	return true
}

// failover replaces the master with a lagging replica. Some hosts keep using the old
// master, for less than Params.Lag.
func (w *world) failover() {
	if !w.store.up {
		return
	}
	w.fault("failover")
	w.oldMaster, w.oldMasterUntil = w.store, w.now+w.upTo(w.p.Lag)
	snap := w.store.snapshots[max(0, len(w.store.snapshots)-1-w.rnd.IntN(3))]
	w.store = &store{up: true, replid: w.tag(), ledger: snap.clone(), snapshots: w.store.snapshots}
}

// resize changes a bucket's limit as an operator does: first on h, then on the other
// hosts one at a time.
func (w *world) resize(h *host) {
	b := sorted(w.limit)[w.rnd.IntN(len(w.limit))]
	n := 1 + w.rnd.IntN(2*w.size)
	w.fault("limit of %s changed on %s from %d to %d", b, h.name, w.limit[b], n)
	w.limit[b] = n
	w.bound[b] = max(w.bound[b], n)
	for _, o := range w.hosts {
		d := time.Duration(0)
		if o != h {
			d = w.upTo(10 * time.Second)
		}
		w.after(d, func() {
			o.conf[b] = w.limit[b]
			if p := o.proc; p != nil && p.alive {
				var changed []string
				if o == h {
					changed = []string{b}
				}
				p.later(0, func() { p.step(Configure{maps.Clone(Counts(o.conf)), changed}) })
			}
		})
	}
}

// turnover makes clients release connections continuously.
func (w *world) turnover() {
	for _, h := range w.hosts {
		for _, b := range sorted(w.limit) {
			if p := h.proc; p != nil && w.chance(0.3) {
				p.later(0, p.govs[b].releaseAtRandom)
			}
		}
	}
	w.after(100*time.Millisecond, w.turnover)
}

// changeDemand picks a new load pattern: one busy host, equal demand, or low demand.
func (w *world) changeDemand() {
	if w.calm {
		return
	}
	for _, b := range sorted(w.limit) {
		hot := w.rnd.IntN(len(w.hosts))
		kind := w.rnd.IntN(4)
		for i, h := range w.hosts {
			n := w.rnd.IntN(3)
			switch {
			case kind == 0 && i == hot:
				n = 2 * w.limit[b]
			case kind == 1:
				n = w.rnd.IntN(w.limit[b])
			case kind == 2:
				n = w.limit[b]
			}
			h.kept[b] = w.rnd.IntN(n/2 + 1)
			h.setDemand(b, n)
		}
	}
	w.after(w.upTo(4*time.Second), w.changeDemand)
}
