package limits

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Node is a node's side of the slot protocol. It is not safe for concurrent
// use; its owner calls Step with what happened and does what it answers.
type Node struct {
	p       Params
	self    Process
	tag     func() string
	now     time.Duration
	effects []Effect
	off     rules

	phase    phase
	session  Session
	sessions int
	epoch    Epoch
	members  members
	renewed  time.Duration // end of the right that the ledger renewed (vR)
	former   []former      // earlier sessions of this node

	witness    *Witness
	nameTaken  bool // another process has our name
	heartbeats heartbeats

	ledger ledgerView
	seq    uint64
	sync   *Sync     // not answered yet
	again  *Reassert // the same

	configured configured

	books   map[string]*book
	names   []string // of all books, in order
	rotate  int      // where the next heartbeat's rotation through the buckets begins
	lending *lending

	peers    []Process
	needs    map[Process]map[string]Need // of other nodes, as they say
	watching watching
	quit     bool

	conflicts map[string]time.Duration // by text: when it was seen last
}

type phase int

const (
	outside phase = iota // no session
	inside
	fencing // closing everything before the right to it ends
	gone
)

func (p phase) String() string { return [...]string{"outside", "inside", "fencing", "gone"}[p] }

// former is a session that has ended here, but of which the ledger was not told.
type former struct {
	session Session
	lent    time.Duration // until then others may use its slots
}

// NewNode returns a node without a session. Tag must return random text, new
// with every call. Now is a time of the clock that all later calls use.
func NewNode(self Process, p Params, tag func() string, now time.Duration) *Node {
	n := &Node{
		p: p, self: self, tag: tag, now: now, configured: configured{changed: map[string]bool{}}, books: map[string]*book{},
		needs: map[Process]map[string]Need{}, conflicts: map[string]time.Duration{},
	}
	n.lending = newLending(p, n.emit)
	if p.isWitness(self.Name()) {
		n.witness = NewWitness(self.Name(), string(self), p, now)
	}
	n.watching = newWatching(p, n.witness != nil)
	n.newSession()
	return n
}

func (n *Node) newSession() {
	n.sessions++
	n.session = n.self.session(n.sessions)
	n.phase, n.renewed = outside, 0
	n.epoch, n.members = Epoch{}, members{}
	n.seq, n.sync, n.again = 0, nil, nil
	n.heartbeats = newHeartbeats()
	n.ledger.clear, n.ledger.settled, n.ledger.greeted, n.ledger.recover = false, false, false, nil
	n.effects = append(n.effects, Began{n.session})
}

// Step tells the node what happened at now. The effects are to be done in order
// before the next call.
func (n *Node) Step(now time.Duration, e Event) []Effect {
	n.now = max(now, n.now)
	// What ran out while nobody looked comes first: a process that was stopped
	// must not act on a right it has no more.
	n.fenceIfDue()
	switch e := e.(type) {
	case Tick:
		n.tick()
	case Answer:
		n.answered(e)
	case Received:
		n.received(e)
	case Usage:
		n.used(e)
	case Peers:
		n.setPeers(e.Processes)
	case Hint:
		n.lending.spare[e.From], n.needs[e.From] = e.Spare.clone(), e.Needs
	case Configure:
		n.configure(e)
	case Quit:
		n.stop()
	case Witnessing:
		n.setWitnessing(e.On)
	}
	switch e := e.(type) {
	case Usage:
		if b := n.books[e.Bucket]; b != nil {
			n.review(b)
		}
	case Hint, Peers:
	default:
		for _, b := range n.names {
			n.review(n.books[b])
		}
	}
	n.fenced()
	n.drive()
	out := n.effects
	n.effects = nil
	return out
}

func (n *Node) emit(e Effect) { n.effects = append(n.effects, e) }

func (n *Node) note(k NoteKind, format string, args ...any) {
	n.emit(Note{k, fmt.Sprintf(format, args...)})
}

// conflictFor is how long a conflict that is not seen again is remembered.
const conflictFor = 10 // heartbeats

// conflictWith notes that something is configured differently elsewhere. It is
// told once, and remembered for as long as it is seen again and again.
func (n *Node) conflictWith(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if _, known := n.conflicts[text]; !known {
		n.emit(Note{NoteConflict, text})
	}
	n.conflicts[text] = n.now
}

// valid is the end of the right to the session's slots: while the ledger, or a
// quorum of the pinned witnesses, cannot have declared it dead (v).
func (n *Node) valid() time.Duration {
	return max(n.renewed, n.heartbeats.until)
}

// ValidUntil returns when the session's right to its slots ends, unless it is renewed.
func (n *Node) ValidUntil() time.Duration { return n.valid() }

// fenceAt is when closing must begin.
func (n *Node) fenceAt() time.Duration { return n.valid() - n.p.Guard() }

// Until is how long the slots of a bucket may be used without another Step. A
// connection must not be opened after it.
func (n *Node) Until(bucket string) time.Duration {
	b := n.books[bucket]
	if b == nil || b.entitled() <= 0 {
		return 0
	}
	at := n.standing()
	until := b.loans.usableUntil(at)
	if b.entitled() > b.loans.borrowed() {
		until = min(until, at.fenceAt)
	}
	return until
}

// standing is how a node stands with the ledger now.
type standing struct {
	now     time.Duration
	session Session
	inside  bool          // session may own slots
	epoch   Epoch         // in which it does
	fenceAt time.Duration // when closing must begin
}

func (n *Node) standing() standing {
	return standing{n.now, n.session, n.phase == inside, n.epoch, n.fenceAt()}
}

// owner is the session that can be given slots, "" if there is none.
func (at standing) owner() Session {
	if at.inside {
		return at.session
	}
	return ""
}

// rightEnds reports whether it is time to close what rests on the session (R3).
func (n *Node) rightEnds() bool { return n.now >= n.fenceAt() && !n.off.has(RuleFence) }

func (n *Node) fenceIfDue() {
	if n.phase == inside && n.rightEnds() {
		n.fence("no contact with the ledger or a majority of witnesses for %s", n.p.Hold)
	}
}

// fence begins to close everything that rests on the session (R3).
func (n *Node) fence(format string, args ...any) {
	if n.phase != inside {
		return
	}
	n.note(NoteFence, format, args...)
	n.phase = fencing
	n.sync, n.again, n.watching.closing, n.ledger.recover = nil, nil, nil, nil
	n.former = append(n.former, former{n.session, n.lentUntil()})
	for _, b := range n.books {
		b.loans.sessionEnds()
		b.owned, b.disputed, b.owe, b.surplus = 0, 0, 0, 0
	}
}

// fenced begins a new session when the connections of the old one are closed.
func (n *Node) fenced() {
	if n.phase != fencing {
		return
	}
	for _, b := range n.books {
		if b.commit > b.entitled() {
			return
		}
	}
	n.newSession()
}

func (n *Node) tick() {
	if n.witness != nil {
		n.witness.tidy(n.now)
	}
	n.heartbeat()
	if n.phase == inside && !n.quit {
		n.watching.askWitnesses(n.toWitnesses, n.standing())
	}
	for _, b := range n.books {
		b.loans.tidy(n.now)
	}
	maps.DeleteFunc(n.conflicts, func(_ string, at time.Duration) bool { return n.now-at > conflictFor*n.p.Heartbeat })
}

func (n *Node) configure(c Configure) {
	for _, b := range sorted(c.Declared) {
		if n.books[b] == nil {
			n.books[b] = &book{name: b, loans: n.lending.newLoans(b), urgent: true}
		}
	}
	n.names = sorted(n.books)
	n.configured.set(c, n.names)
}

func (n *Node) setWitnessing(on bool) {
	switch {
	case !on:
		n.witness = nil
	case n.witness == nil && n.p.isWitness(n.self.Name()):
		n.witness = NewWitness(n.self.Name(), string(n.self), n.p, n.now)
	}
}

func (n *Node) setPeers(ps []Process) {
	n.peers = slices.DeleteFunc(slices.Clone(ps), func(p Process) bool { return p == n.self })
	slices.Sort(n.peers)
	nameTaken := slices.ContainsFunc(n.peers, func(p Process) bool { return p.Name() == n.self.Name() })
	if nameTaken && !n.nameTaken {
		n.note(NoteDuplicate, "another running process has the name %s", n.self.Name())
	}
	n.nameTaken = nameTaken
	for p := range n.needs {
		if !slices.Contains(n.peers, p) {
			delete(n.lending.spare, p)
			delete(n.needs, p)
		}
	}
}

// stop is called when the node's owner has closed all connections, for good.
func (n *Node) stop() {
	n.quit = true
	for _, name := range n.names {
		b := n.books[name]
		b.commit, b.target = 0, 0
		b.use = Usage{}
		b.loans.returnAll()
	}
}

// LentUntil returns the time until which another process may use some slot of
// this one, of its present session or of one that ended. Only then may the ledger
// free all slots of a process that is known to be dead.
func (n *Node) LentUntil() time.Duration {
	until := n.lentUntil()
	for _, f := range n.former {
		until = max(until, f.lent)
	}
	return until
}

func (n *Node) lentUntil() time.Duration {
	var until time.Duration
	for _, b := range n.books {
		until = max(until, b.loans.lentUntil())
	}
	return until
}
