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
	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/backend"
)

// connections tracks the bucket's connections. The open field counts each
// connection from before its dial until its close is complete.
type connections struct {
	open           int                 // number of connections that are spare, dialing, idle, leased, being cleaned or being closed
	dials          []*dial             // logins in progress, oldest first
	spares         []*spare            // connections without a login, oldest first
	idle           idleSet             // connections available to the next request with their pool key
	leases         map[actor.ID]*Lease // current leases by session, including dedicated ones
	cleanings      []*cleaning         // connections being cleaned or checked, oldest first
	slotRecipients []*Request          // requests that wait for a connection to close, to take over its slot

	closing              int // connections being closed to free their slots
	unacknowledgedCloses int // how many of the closing ones are closed locally, but perhaps not by the server
	predecessorConns     int // how many of the closing ones were left by governors that panicked
	closingPredecessors  int // number of panicked governors whose connections may still be open
	aborting             int // dials and cleanings that were aborted and have not returned yet
	unclaimedDials       int // number of dials that no request waits for
	backgroundLeases     int // how many of the leases belong to background requests

	exempt exemptConns // open connections that count only toward an unresponsive server's limit

	rests   *restSignals // flags and counters that the governor shares with its leases
	nextID  uint64       // ID of the latest lease
	granted uint64       // number of leases granted so far
}

// dial is a backend login in progress.
type dial struct {
	req      *Request // the request that caused the dial; nil for a MinIdle login or a server check
	detached bool     // req no longer waits for this dial
	canceled bool     // the dial has been canceled
	to       destination
	began    time.Time
	ticks    int // number of governor ticks since the dial began
	cancel   context.CancelCauseFunc

	ticksSinceProgress atomic.Int32 // number of ticks since a step of the login last completed

	checksServer bool // the dial ends after the handshake; see check.go

	spare     *spare // the connection, opened in advance, on which the dial logs in; may be nil
	usedSpare bool   // the login ran on the spare; owned by the dial's goroutine until it reports
}

// unclaimed reports whether no request waits for the dial, so that its
// connection will become idle.
func (d *dial) unclaimed() bool { return d.req == nil || d.detached }

// cleaning is a connection that is being cleaned or checked.
type cleaning struct {
	conn    *backend.Conn
	aborted bool // the connection was aborted during the cleaning
}

func newConnections() connections {
	return connections{idle: newIdleSet(), leases: map[actor.ID]*Lease{}, rests: &restSignals{restingCount: new(atomic.Int64)}}
}

// takeSlot counts a connection that is about to be opened.
func (cs *connections) takeSlot() { cs.open++ }

// freeSlot is called when a connection has closed, or will not be opened.
func (cs *connections) freeSlot() { cs.open-- }

// surplus returns the number of connections above limit that will remain once
// the pending closes are complete.
func (cs *connections) surplus(limit int) int {
	return cs.open - cs.closing - cs.aborting - (limit - cs.exempt.closed)
}

// unaccounted returns the difference between cs.open and the sum of the
// connections in each state. It is 0 unless there is a bug.
func (cs *connections) unaccounted() int {
	return cs.open - len(cs.spares) - cs.idle.len() - len(cs.leases) - len(cs.dials) - len(cs.cleanings) - cs.closing - len(cs.slotRecipients)
}

// dial opens a connection in a slot that is already taken. r is nil for
// MinIdle.
func (cs *connections) dial(r *Request, to destination, now time.Time) effect {
	d := &dial{req: r, to: to, began: now}
	cs.dials = append(cs.dials, d)
	if r == nil {
		cs.unclaimedDials++
	}
	return doDial{d}
}

// finishDial records the end of a dial. A failed dial frees its slot.
func (cs *connections) finishDial(d *dial, failed bool) {
	if i := slices.Index(cs.dials, d); i >= 0 {
		cs.dials = slices.Delete(cs.dials, i, i+1)
	}
	if d.canceled {
		cs.aborting--
	}
	if d.unclaimed() {
		cs.unclaimedDials--
	}
	if failed {
		cs.freeSlot()
	}
}

// takeDialingRequest finds the oldest Trusted request that is waiting for its own login with pool
// key k. It detaches the request from that login and returns it, so that the caller can give it
// another connection. The login continues. The result is nil if there is no such request.
func (cs *connections) takeDialingRequest(k *backend.Key) *Request {
	var from *dial
	for _, d := range cs.dials {
		r := d.req
		awaited := !d.unclaimed() && !d.canceled && !r.finished
		if !awaited || !r.isVerifiedSession() || r.Key != *k {
			continue
		}
		if from == nil || r.order < from.req.order {
			from = d
		}
	}
	if from == nil {
		return nil
	}
	cs.detachDial(from)
	return from.req
}

// detachDial detaches a dial from its request.
func (cs *connections) detachDial(d *dial) {
	d.detached = true
	cs.unclaimedDials++
}

// lease gives c to the session of r. If c is nil, the lease is the right to
// open a connection.
func (cs *connections) lease(r *Request, c *backend.Conn, warm bool) *Lease {
	cs.nextID++
	cs.granted++
	l := &Lease{
		ID: cs.nextID, Conn: c, Warm: warm, Waited: r.waited, dedicated: r.Dedicated, background: r.Background,
		session: r.Session, process: r.Process, charge: r.charge, cancelWatch: r.cancelWatch, onConnDied: r.onConnDied,
	}
	if r.waited > 0 && r.Trusted {
		l.queuedRequest = r
	}
	if l.dedicated {
		l.socket = newDedicatedSocket(r.loginDeadline)
	} else if r.Trusted {
		l.rests = cs.rests
	}
	if l.background {
		cs.backgroundLeases++
	}
	l.Holding.Begin(&cs.rests.holdings)
	l.Holding.List(uint32(r.Session))
	if !r.Trusted && !r.Background { // session pooling, or a login
		l.Holding.Set(holding.Other)
	}
	switch {
	case r.Background:
		l.Holding.SetPurpose(holding.ForNode)
	case !r.Trusted && !r.Key.Transaction:
		l.Holding.SetPurpose(holding.ForSession)
	}
	cs.leases[r.Session] = l
	return l
}

func (cs *connections) removeLease(l *Lease) {
	delete(cs.leases, l.session)
	l.Holding.End()
	if l.background {
		cs.backgroundLeases--
	}
}

// endLease records the end of a lease. A dedicated lease frees its slot.
func (cs *connections) endLease(l *Lease) {
	cs.removeLease(l)
	if l.Conn == nil {
		cs.freeSlot()
	}
}

// undoGrant takes back a lease that its session has not seen.
func (cs *connections) undoGrant(l *Lease) {
	cs.removeLease(l)
	cs.granted--
}

// clean cleans a connection, or runs a health check on it if check is set.
func (cs *connections) clean(c *backend.Conn, check bool) effect {
	cs.cleanings = append(cs.cleanings, &cleaning{conn: c})
	return doClean{c, check}
}

// finishCleaning records the end of a cleaning or health check, and reports
// whether the connection was aborted in the meantime.
func (cs *connections) finishCleaning(c *backend.Conn) (cut bool) {
	at := slices.IndexFunc(cs.cleanings, func(b *cleaning) bool { return b.conn == c })
	cut = cs.cleanings[at].aborted
	cs.cleanings = slices.Delete(cs.cleanings, at, at+1)
	if cut {
		cs.aborting--
	}
	return cut
}

// close closes a connection to free its slot.
func (cs *connections) close(c *backend.Conn, why string) effect {
	cs.closing++
	return doClose{conn: c, why: why}
}

// abort aborts a connection to free its slot.
func (cs *connections) abort(c *backend.Conn) effect {
	cs.closing++
	return doClose{conn: c, why: "slot lost", abort: true}
}

// finishClose records the end of a close and frees the slot.
func (cs *connections) finishClose() {
	cs.closing--
	cs.freeSlot()
}

// closeAndTransfer closes a connection to transfer its slot to r. The transfer happens
// only when the close is complete.
func (cs *connections) closeAndTransfer(c *backend.Conn, r *Request) effect {
	cs.slotRecipients = append(cs.slotRecipients, r)
	return doClose{conn: c, slotRecipient: r, why: "evicted"}
}

// finishTransfer records the end of closeAndTransfer. The slot is still taken.
func (cs *connections) finishTransfer(r *Request) {
	at := slices.Index(cs.slotRecipients, r)
	cs.slotRecipients = slices.Delete(cs.slotRecipients, at, at+1)
}

// shrink closes idle connections above the limit.
func (cs *connections) shrink(limit int, cut bool) []effect {
	var out []effect
	for cs.surplus(limit) > 0 && cs.idle.len() > 0 {
		cs.closing++
		out = append(out, doClose{conn: cs.idle.takeSurplus(), why: "over the limit", abort: cut})
	}
	return out
}

// abortExcess aborts connections until the rest fit the limit: first cleanings, then dials, then
// the newest leases. It ignores connections that are closing to pass their slot to a request.
// handleCloseResult frees those slots if the bucket is still over its limit.
func (cs *connections) abortExcess(limit int, a *accounts, now time.Time) []effect {
	var out []effect
	over := func() bool { return cs.surplus(limit) > len(cs.slotRecipients) }
	for i := 0; i < len(cs.cleanings) && over(); i++ {
		if b := cs.cleanings[i]; !b.aborted {
			b.aborted = true
			cs.aborting++
			out = append(out, doAbort{b})
		}
	}
	for i := len(cs.dials) - 1; i >= 0 && over(); i-- {
		if d := cs.dials[i]; !d.canceled {
			d.canceled = true
			cs.aborting++
			out = append(out, doCancelDial{d})
		}
	}
	if !over() {
		return out
	}
	for _, l := range cs.newestLeases() {
		if !over() {
			break
		}
		cs.removeLease(l)
		a.settleCharge(&l.charge, now)
		l.lost.Store(true)
		cs.closing++
		out = append(out, doRevokeLease{l})
	}
	return out
}

func (cs *connections) newestLeases() []*Lease {
	return slices.SortedFunc(maps.Values(cs.leases), func(a, b *Lease) int { return cmp.Compare(b.ID, a.ID) })
}

// inUse yields the connections that are leased, being cleaned or being
// checked.
func (cs *connections) inUse() iter.Seq[*backend.Conn] {
	return func(yield func(*backend.Conn) bool) {
		for _, l := range cs.leases {
			if l.Conn != nil && !yield(l.Conn) {
				return
			}
		}
		for _, b := range cs.cleanings {
			if !yield(b.conn) {
				return
			}
		}
	}
}

// inherit takes over the counts of a governor that panicked, and treats all of that governor's
// connections as closing. told is the number of open connections in its last usage report. The
// larger of told and old.open is used.
func (cs *connections) inherit(old *connections, told int) {
	cs.nextID, cs.granted = old.nextID, old.granted
	cs.closingPredecessors = old.closingPredecessors + 1
	cs.predecessorConns = max(old.open, told, 0)
	cs.open, cs.closing = cs.predecessorConns, cs.predecessorConns
}

// recovering reports whether connections of failed governors may be open.
// Nothing is granted until they are closed.
func (cs *connections) recovering() bool { return cs.closingPredecessors > 0 }

// finishPredecessor records that one failed governor's connections have closed. The inherited slots
// are freed once that is true for every failed governor.
func (cs *connections) finishPredecessor() {
	if cs.closingPredecessors--; cs.recovering() {
		return
	}
	cs.open -= cs.predecessorConns
	cs.closing -= cs.predecessorConns
	cs.predecessorConns = 0
}

// hasKey returns a function that reports whether a connection with a given pool
// key is open. The function is valid until the connections change.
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

// hasAtLeast reports whether at least n connections that can serve r are open or being opened.
func (cs *connections) hasAtLeast(n int, r *Request) bool {
	enough := func(fits bool) bool {
		if fits {
			n--
		}
		return n <= 0
	}
	for c := range cs.inUse() {
		if enough(serves(c, r)) {
			return true
		}
	}
	for _, stack := range cs.idle.byKey {
		if slices.ContainsFunc(stack.conns, func(c *backend.Conn) bool { return enough(serves(c, r)) }) {
			return true
		}
	}
	opens := func(o *Request) bool { return enough(o.opensFor(r)) }
	return slices.ContainsFunc(cs.slotRecipients, opens) || slices.ContainsFunc(cs.dials, func(d *dial) bool { return opens(d.req) })
}

// opensFor reports whether the connection being opened for r could also serve the
// other request. r may be nil.
func (r *Request) opensFor(other *Request) bool {
	return r != nil && !r.Dedicated && equivalent(&r.Key, r.negotiation(), other)
}

// busySince returns the time since which all connections that can serve r have been busy with their
// current clients. The result is never later than r's arrival.
func (cs *connections) busySince(r *Request) (since time.Time) {
	leased := 0
	for _, l := range cs.leases {
		if l.Conn != nil && serves(l.Conn, r) {
			leased++
			if at, _ := l.Held(); at.After(since) {
				since = at
			}
		}
	}
	if since.After(r.arrived) || cs.hasAtLeast(leased+1, r) { // another suitable connection is idle, or being opened or cleaned
		return r.arrived
	}
	return since
}
