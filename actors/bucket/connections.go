package bucket

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
)

// connections are the connections to the server, and their count: open has each of them
// from before it is dialled until its close is complete.
type connections struct {
	open    int                 // dialling, idle, leased, being cleaned, being closed
	dials   []*dial             // under way, oldest first
	idle    idleSet             // for the next request of their key
	leases  map[actor.ID]*Lease // by session, also those of sessions that dial by themselves
	busy    []*cleaning         // being cleaned or checked, oldest first
	passing []*Request          // each waits for a close, to take over the slot

	closing    int // being closed to free their slots
	unanswered int // of closing: closed here, and perhaps not by the server
	inherited  int // of closing: those of earlier governors, which failed
	unsettled  int // earlier governors of whose connections some may be open
	doomed     int // of dials and busy: those cut, whose end is still to be told
	warmUps    int // of dials: those for nobody

	excused excused // of open: those that count only against a server that does not respond

	rests   *rests // shared with the leases
	nextID  uint64 // of leases
	granted uint64 // leases so far
}

// dial is a backend login under way.
type dial struct {
	req    *Request // nil to keep a connection warm
	passed bool     // req has got another connection
	cut    bool     // called off
	to     destination
	ticks  int // since it began
	cancel context.CancelCauseFunc
}

// forNobody reports whether the connection will be idle: it is for MinIdle, or its request
// is served.
func (d *dial) forNobody() bool { return d.req == nil || d.passed }

// cleaning is a connection that is being cleaned or checked.
type cleaning struct {
	conn *backend.Conn
	cut  bool // closed meanwhile
}

func newConnections() connections {
	return connections{idle: newIdleSet(), leases: map[actor.ID]*Lease{}, rests: &rests{n: new(atomic.Int64)}}
}

// takeSlot counts a connection that is about to be opened.
func (cs *connections) takeSlot() { cs.open++ }

// freeSlot is called when a connection is gone, or is not opened after all.
func (cs *connections) freeSlot() { cs.open-- }

// surplus is how many more connections than the limit allows will be open once
// those being closed are gone.
func (cs *connections) surplus(limit int) int {
	return cs.open - cs.closing - cs.doomed - (limit - cs.excused.closed)
}

// unaccounted is what open and the connections that are known differ by.
func (cs *connections) unaccounted() int {
	return cs.open - cs.idle.len() - len(cs.leases) - len(cs.dials) - len(cs.busy) - cs.closing - len(cs.passing)
}

// dial opens a connection in a slot that was taken: for r, or for nobody if r is nil.
func (cs *connections) dial(r *Request, to destination) effect {
	d := &dial{req: r, to: to}
	cs.dials = append(cs.dials, d)
	if r == nil {
		cs.warmUps++
	}
	return doDial{d}
}

// dialed is the end of a dial. One that has failed frees its slot.
func (cs *connections) dialed(d *dial, failed bool) {
	if i := slices.Index(cs.dials, d); i >= 0 {
		cs.dials = slices.Delete(cs.dials, i, i+1)
	}
	if d.cut {
		cs.doomed--
	}
	if d.forNobody() {
		cs.warmUps--
	}
	if failed {
		cs.freeSlot()
	}
}

// takeDialling takes the oldest request that a login with key k is under way for, and that
// could use any connection of this key; nil if there is none. The login goes on, for nobody.
func (cs *connections) takeDialling(k *backend.Key) *Request {
	var from *dial
	for _, d := range cs.dials {
		r := d.req
		if d.forNobody() || d.cut || r.gone || !r.Trusted || r.Key != *k {
			continue
		}
		if from == nil || r.order < from.req.order {
			from = d
		}
	}
	if from == nil {
		return nil
	}
	cs.disown(from)
	return from.req
}

// disown lets a login go on for nobody.
func (cs *connections) disown(d *dial) {
	d.passed = true
	cs.warmUps++
}

// lease gives a connection to the session of r; with c nil the right to open one.
func (cs *connections) lease(r *Request, c *backend.Conn, warm bool) *Lease {
	cs.nextID++
	cs.granted++
	l := &Lease{
		ID: cs.nextID, Conn: c, Warm: warm, Waited: r.waited, dedicated: r.Dedicated,
		session: r.Session, process: r.Process, use: r.use, cancel: r.cancel, died: r.died,
	}
	if l.dedicated {
		l.socket = newDedicatedSocket(r.answerBy)
	} else if r.Trusted {
		l.rests = cs.rests
	}
	cs.leases[r.Session] = l
	return l
}

// returned is the end of a lease. That of a session which dialled by itself frees its slot.
func (cs *connections) returned(l *Lease) {
	delete(cs.leases, l.session)
	if l.Conn == nil {
		cs.freeSlot()
	}
}

// ungrant takes back a lease that its session has not seen.
func (cs *connections) ungrant(l *Lease) {
	delete(cs.leases, l.session)
	cs.granted--
}

// clean cleans a connection, or only checks it.
func (cs *connections) clean(c *backend.Conn, check bool) effect {
	cs.busy = append(cs.busy, &cleaning{conn: c})
	return doClean{c, check}
}

// cleaned is the end of that. It reports whether the connection was cut meanwhile.
func (cs *connections) cleaned(c *backend.Conn) (cut bool) {
	at := slices.IndexFunc(cs.busy, func(b *cleaning) bool { return b.conn == c })
	cut = cs.busy[at].cut
	cs.busy = slices.Delete(cs.busy, at, at+1)
	if cut {
		cs.doomed--
	}
	return cut
}

// close closes a connection to free its slot.
func (cs *connections) close(c *backend.Conn, why string) effect {
	cs.closing++
	return doClose{conn: c, why: why}
}

// cut closes a connection at once.
func (cs *connections) cut(c *backend.Conn) effect {
	cs.closing++
	return doClose{conn: c, why: "slot lost", cut: true}
}

// closed is the end of a close that frees a slot.
func (cs *connections) closed() {
	cs.closing--
	cs.freeSlot()
}

// pass closes a connection to pass its slot on to r. The slot changes hands only
// when the connection is gone.
func (cs *connections) pass(c *backend.Conn, r *Request) effect {
	cs.passing = append(cs.passing, r)
	return doClose{conn: c, then: r, why: "evicted"}
}

// passed is the end of that. The slot is still taken.
func (cs *connections) passed(r *Request) {
	at := slices.Index(cs.passing, r)
	cs.passing = slices.Delete(cs.passing, at, at+1)
}

// shrink closes idle connections above the limit.
func (cs *connections) shrink(limit int, cut bool) []effect {
	var out []effect
	for cs.surplus(limit) > 0 && cs.idle.len() > 0 {
		cs.closing++
		out = append(out, doClose{conn: cs.idle.takeOldest(), why: "over the limit", cut: cut})
	}
	return out
}

// cutDown ends what is in use above the limit. A slot that is passed on does
// not count: with more open than the limit allows, slotClosed gives it up.
func (cs *connections) cutDown(limit int, a *accounts, now time.Time) []effect {
	var out []effect
	over := func() bool { return cs.surplus(limit) > len(cs.passing) }
	for i := 0; i < len(cs.busy) && over(); i++ {
		if b := cs.busy[i]; !b.cut {
			b.cut = true
			cs.doomed++
			out = append(out, doAbort{b})
		}
	}
	for i := len(cs.dials) - 1; i >= 0 && over(); i-- {
		if d := cs.dials[i]; !d.cut {
			d.cut = true
			cs.doomed++
			out = append(out, doCallOff{d})
		}
	}
	if !over() {
		return out
	}
	for _, l := range cs.newestLeases() {
		if !over() {
			break
		}
		delete(cs.leases, l.session)
		a.done(&l.use, now)
		l.lost.Store(true)
		cs.closing++
		out = append(out, doCut{l})
	}
	return out
}

func (cs *connections) newestLeases() []*Lease {
	return slices.SortedFunc(maps.Values(cs.leases), func(a, b *Lease) int { return cmp.Compare(b.ID, a.ID) })
}

// inUse are the connections that are leased, being cleaned or checked.
func (cs *connections) inUse() iter.Seq[*backend.Conn] {
	return func(yield func(*backend.Conn) bool) {
		for _, l := range cs.leases {
			if l.Conn != nil && !yield(l.Conn) {
				return
			}
		}
		for _, b := range cs.busy {
			if !yield(b.conn) {
				return
			}
		}
	}
}

// inherit counts what an earlier governor, which failed, had open as being closed.
func (cs *connections) inherit(old *connections, told int) {
	cs.nextID, cs.granted = old.nextID, old.granted
	cs.unsettled = old.unsettled + 1
	cs.inherited = max(old.open, told, 0)
	cs.open, cs.closing = cs.inherited, cs.inherited
}

// recovering reports whether connections of earlier governors may be open. Nothing is
// given out until they are closed.
func (cs *connections) recovering() bool { return cs.unsettled > 0 }

// settled is called for each earlier governor when its connections are closed.
func (cs *connections) settled() {
	if cs.unsettled--; cs.recovering() {
		return
	}
	cs.open -= cs.inherited
	cs.closing -= cs.inherited
	cs.inherited = 0
}

// hasKey returns a function that reports whether a connection with a pool key is
// open. The function is valid until the connections change.
func (cs *connections) hasKey() func(backend.Key) bool {
	var inUse map[backend.Key]bool // built at most once, and only if needed
	return func(k backend.Key) bool {
		if cs.idle.has(&k) {
			return true
		}
		if inUse == nil {
			inUse = map[backend.Key]bool{}
			for c := range cs.inUse() {
				inUse[c.Key] = true
			}
		}
		return inUse[k]
	}
}

// atLeast reports whether n connections that can serve r are open or being opened.
func (cs *connections) atLeast(n int, r *Request) bool {
	enough := func(other *backend.Key) bool {
		if serves(other, r) {
			n--
		}
		return n <= 0
	}
	for c := range cs.inUse() {
		if enough(&c.Key) {
			return true
		}
	}
	for _, stack := range cs.idle.byKey {
		if slices.ContainsFunc(stack.conns, func(c *backend.Conn) bool { return enough(&c.Key) }) {
			return true
		}
	}
	opens := func(o *Request) bool { return o != nil && !o.Dedicated && enough(&o.Key) }
	return slices.ContainsFunc(cs.passing, opens) || slices.ContainsFunc(cs.dials, func(d *dial) bool { return opens(d.req) })
}
