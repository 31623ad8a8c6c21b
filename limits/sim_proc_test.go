package limits

import (
	"cmp"
	"fmt"
	"maps"
	"time"
)

// start begins a new process on h.
func (h *host) start() {
	w := h.w
	if h.proc != nil && h.proc.alive {
		return
	}
	p := &proc{h: h, alive: true, govs: map[string]*gov{}, notes: map[NoteKind]int{}}
	h.proc = p
	p.node = NewNode(NewProcess(h.name, w.rnd.Uint64()), w.p, w.tag, h.clock())
	p.node.disableRules(w.disabledRules)
	for _, b := range sorted(w.limit) {
		p.govs[b] = &gov{p: p, bucket: b}
	}
	p.step(Configure{Declared: maps.Clone(Counts(h.conf))})
	p.step(Tick{})
	p.gossip()
}

// later runs f in the process after d. A pause of the process delays f, and its death cancels f.
func (p *proc) later(d time.Duration, f func()) {
	w := p.h.w
	w.after(d, func() {
		if !p.alive {
			return
		}
		if w.now < p.frozenUntil && p.clockPause > 0 { // the clock was paused too, so timers keep their remaining time
			p.later(p.clockPause, f)
			return
		}
		if w.now < p.frozenUntil {
			p.later(p.frozenUntil-w.now+w.upTo(time.Millisecond), f)
			return
		}
		f()
	})
}

// gossip sends the process its list of peers and their needs and lendable slots, with some delay.
func (p *proc) gossip() {
	w := p.h.w
	var peers Peers
	for _, o := range w.hosts {
		if o == p.h || o.proc == nil || !o.proc.alive || w.cut[[2]int{o.index, p.h.index}] || !p.h.sees(o) {
			continue
		}
		if o.name == p.h.name {
			peers.Siblings = append(peers.Siblings, o.proc.node.self)
		} else {
			peers.Processes = append(peers.Processes, o.proc.node.self)
		}
		if !w.noReports && !p.h.outdated[o] {
			p.step(o.proc.hintFor(p.h))
		}
	}
	p.step(peers)
	p.later(600*time.Millisecond+w.upTo(600*time.Millisecond), p.gossip)
}

// sees reports whether gossip shows o to h. Only its own node knows of a previous process.
func (h *host) sees(o *host) bool { return !h.unseen[o] && (o.successor == nil || o.name == h.name) }

// reaches reports whether h can send m to o. A successor passes all messages but loans between its previous process
// and other nodes.
func (h *host) reaches(o *host, m Msg) bool {
	if h.name == o.name || h.successor == nil && o.successor == nil {
		return !h.unseen[o]
	}
	_, borrows := m.(Borrow)
	return !borrows && !h.unseen[cmp.Or(o.successor, o)]
}

// hintFor returns what gossip tells host h about the process.
func (p *proc) hintFor(h *host) Hint {
	hint := Hint{From: p.node.self, Spare: Counts{}, Needs: make(map[string]Need, len(p.govs))}
	for name, b := range p.node.buckets {
		v := p.node.bucketView(b)
		if v.Spare > 0 {
			hint.Spare[name] = v.Spare
		}
		hint.Needs[name] = Need{Slots: v.InUse + v.Waiting, Kept: v.Kept, Owned: v.Owned, Usable: v.Entitled, Keys: v.Keys, Waited: v.Oldest, Stalled: v.Stalled, Reserve: v.Reserve}
	}
	return hint
}

func (p *proc) do(x Effect) {
	w := p.h.w
	if w.trace != nil {
		w.trace("%s %T %+v", p.node.session, x, x)
	}
	switch x := x.(type) {
	case Entitle:
		g := p.govs[x.Bucket]
		p.deliverInOrder(&g.inbox, func() { g.entitle(x) })
	case Send:
		for _, o := range w.hosts {
			if o.proc != nil && o.proc.node.self == x.To && p.h.reaches(o, x.Msg) {
				p.send(o, x.Msg)
			}
		}
	case CallLedger:
		p.sent++
		p.callLedger(x)
	case Left:
		p.left = true
		p.h.crash(false)
	case Note:
		p.notes[x.Kind]++
		if len(w.violations) == 0 {
			w.log = append(w.log, fmt.Sprintf("%8.3f   %s: %s", w.now.Seconds(), p.h.name, x.Text))
		}
	}
}

// deliverInOrder delivers messages of one queue in order, each a little late.
func (p *proc) deliverInOrder(last *time.Duration, f func()) {
	w := p.h.w
	at := max(w.now+w.upTo(2*time.Millisecond), *last)
	*last = at
	p.later(at-w.now, f)
}

func (w *world) delay() time.Duration {
	if !w.calm && w.chance(0.02) {
		return w.upTo(6 * time.Second)
	}
	return time.Millisecond + w.upTo(19*time.Millisecond)
}

func (p *proc) send(o *host, m Msg) {
	w := p.h.w
	to := o.proc
	p.sent++
	deliver := func() {
		if w.cut[[2]int{p.h.index, o.index}] {
			return
		}
		to.later(0, func() { to.step(Received{p.node.self, m}) })
	}
	if w.chance(w.loss) {
		return
	}
	w.after(w.delay(), deliver)
	if !w.calm && w.chance(0.02) {
		w.after(w.delay(), deliver)
	}
}

// connections returns the process's connections that servers still have.
func (p *proc) connections() (all []*conn) {
	for _, b := range sorted(p.govs) {
		for _, c := range p.h.w.servers[b].conns {
			if c.p == p {
				all = append(all, c)
			}
		}
	}
	return all
}

// vanish stops the whole machine, without notifying any server.
func (h *host) vanish() {
	if h.proc == nil || !h.proc.alive {
		return
	}
	h.proc.alive = false
	for _, c := range h.proc.connections() {
		c.vanish()
	}
}

// crash ends the process, and the operating system closes its connections. If the guard flag is
// set, a simulated guard sends a Leave for each of the process's sessions. The guard first waits
// until the loans to peers have expired and the servers have dropped the connections.
func (h *host) crash(guard bool) {
	p := h.proc
	if p == nil || !p.alive {
		return
	}
	p.alive = false
	for _, c := range p.connections() {
		c.onDrop = nil
		c.end()
	}
	if !guard {
		return
	}
	w := h.w
	serversDone := w.now + w.keepAlive
	wait := p.loanTimeLeft()
	for _, s := range p.node.Sessions() {
		var report func()
		report = func() {
			st := w.storeFor(h)
			waits := w.now < serversDone && p.mayBeAtServers()
			if waits || st == nil || !st.up {
				w.after(200*time.Millisecond, report)
				return
			}
			if r := st.ledger.Do(Leave{s}, st.replid); r.Status != OK {
				w.after(200*time.Millisecond, report)
			}
		}
		w.after(time.Duration(float64(wait)*1.01)+500*time.Millisecond, report)
	}
}

// loanTimeLeft returns how long peers may still use slots that p has lent.
func (p *proc) loanTimeLeft() time.Duration {
	if p.node.disabledRules.has(RuleLeaveLoans) {
		return 0
	}
	return max(p.node.LentUntil()-p.h.clock(), 0)
}

func (p *proc) mayBeAtServers() bool {
	return len(p.connections()) > 0 && !p.node.disabledRules.has(RuleLeaveEnds)
}
