package limits

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Node is a node's side of the slot protocol. Its owner passes events to Step and
// executes the returned effects. It is not safe for concurrent use.
type Node struct {
	p             Params
	self          Process
	tag           func() string
	now           time.Duration
	effects       []Effect
	disabledRules ruleSet

	phase        phase
	session      Session
	sessions     int
	epoch        Epoch
	members      members
	renewedUntil time.Duration   // when the right to the slots expires, as last renewed by the ledger
	former       []formerSession // ended sessions that the ledger may still list

	witness    *Witness
	nameTaken  bool // a peer has the same instance ID
	heartbeats heartbeats

	ledger   ledgerView
	seq      uint64
	sync     *Sync     // the unanswered Sync, resent unchanged; or nil
	reassert *Reassert // the unanswered Reassert, resent unchanged; or nil

	configured configuredLimits

	buckets       map[string]*bucketState
	names         []string // the keys of buckets, sorted
	rotationStart int      // index in names where the next periodic Sync resumes its round-robin of buckets
	lending       *lending
	outdated      outdatedBuckets
	active        activeBuckets

	peers    []Process
	needs    map[Process]map[string]Need // each peer's last reported needs, by bucket
	watching failureDetector
	draining bool
	quit     bool

	conflicts map[string]time.Duration // when each conflict, keyed by its message, was last seen
}

type phase int

const (
	phaseNotJoined phase = iota // the session has not joined the ledger
	phaseJoined
	phaseFencing // closing connections before the right to their slots expires
	phaseLeft
)

func (p phase) String() string { return [...]string{"outside", "inside", "fencing", "gone"}[p] }

// formerSession is a session that has ended locally, but has not yet left the ledger.
type formerSession struct {
	session   Session
	lentUntil time.Duration // peers may use its slots until this time
}

// NewNode returns a node that has not joined the ledger. The tag function must return
// a new random string on each call. The time must come from the same clock as in
// later calls.
func NewNode(self Process, p Params, tag func() string, now time.Duration) *Node {
	n := &Node{
		p: p, self: self, tag: tag, now: now, configured: configuredLimits{changed: map[string]bool{}}, buckets: map[string]*bucketState{},
		needs: map[Process]map[string]Need{}, conflicts: map[string]time.Duration{},
	}
	n.lending = newLending(p, n.emit)
	if p.isWitness(self.Name()) {
		n.witness = newWitness(self.Name(), string(self), p, now)
	}
	n.watching = newFailureDetector(p, n.witness != nil)
	n.newSession()
	return n
}

func (n *Node) newSession() {
	n.sessions++
	n.session = n.self.session(n.sessions)
	n.phase, n.renewedUntil = phaseNotJoined, 0
	n.epoch, n.members = Epoch{}, members{}
	n.seq = 0
	n.sync = nil
	n.reassert = nil
	n.heartbeats = newHeartbeats()
	n.ledger.eligible = false
	n.ledger.everEligible = false
	n.ledger.helloDone = false
	n.ledger.recover = nil
	n.effects = append(n.effects, Began{n.session})
}

// Step applies an event that happened at the given time. The caller must execute the
// effects in order before the next call.
func (n *Node) Step(now time.Duration, e Event) []Effect {
	n.now = max(now, n.now)
	n.active.dropResting()
	// Check expiry first: a process that was paused must not use slots that have
	// expired meanwhile.
	n.fenceIfDue()
	n.apply(e)
	n.updateBuckets()
	n.finishFencing()
	n.callLedgerIfDue()
	out := n.effects
	n.effects = nil
	return out
}

// apply applies an event, and marks the buckets that it concerns for updateBuckets.
func (n *Node) apply(e Event) {
	switch e := e.(type) {
	case batch:
		for _, each := range e {
			n.apply(each)
		}
	case Tick:
		n.tick()
		n.outdated.active = true
	case Answer:
		n.handleAnswer(e)
		n.outdated.active = true
	case Received:
		n.handleMessage(e)
	case Usage:
		n.applyUsage(e)
	case Peers:
		n.setPeers(e)
	case Hint:
		n.applyHint(e)
	case Configure:
		n.configure(e)
		n.outdated.all = true
	case Drain:
		n.draining = true
		n.outdated.active = true
	case Quit:
		n.stop()
		n.outdated.all = true
	case Witnessing:
		n.setWitnessing(e.On)
	}
}

func (n *Node) emit(e Effect) { n.effects = append(n.effects, e) }

func (n *Node) note(k NoteKind, format string, args ...any) {
	n.emit(Note{k, fmt.Sprintf(format, args...)})
}

// conflictRetention is how long a conflict is remembered after it was last seen.
const conflictRetention = 10 // measured in heartbeats

// noteConflict records a configuration conflict. It emits a Note only if the conflict
// is not already remembered.
func (n *Node) noteConflict(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if _, known := n.conflicts[text]; !known {
		n.emit(Note{NoteConflict, text})
	}
	n.conflicts[text] = n.now
}

// rightExpiresAt returns when the session's right to its slots expires. Until then, the ledger
// or a quorum of its registered witnesses prevents the session from being declared dead.
func (n *Node) rightExpiresAt() time.Duration {
	return max(n.renewedUntil, n.heartbeats.until)
}

// ValidUntil returns when the session's right to its slots ends, unless it is renewed.
func (n *Node) ValidUntil() time.Duration { return n.rightExpiresAt() }

// fenceAt returns when the node must start closing connections, unless it is renewed.
func (n *Node) fenceAt() time.Duration { return n.rightExpiresAt() - n.p.Guard() }

// Until returns the time until which a bucket's slots may be used without another Step.
// No connection may be opened after it.
func (n *Node) Until(bucket string) time.Duration {
	b := n.buckets[bucket]
	if b == nil || b.entitled() <= 0 {
		return 0
	}
	at := n.sessionState()
	until := b.loans.usableUntil(at)
	if b.entitled() > b.loans.borrowed() {
		until = min(until, at.fenceAt)
	}
	return until
}

// sessionState is a snapshot of the node's membership in the ledger.
type sessionState struct {
	now      time.Duration
	session  Session
	joined   bool          // the session has joined and is not fencing
	epoch    Epoch         // the epoch that the session belongs to
	fenceAt  time.Duration // when the node must start closing connections
	noLedger bool          // the ledger cannot grant or transfer slots to the session now
	draining bool
}

func (n *Node) sessionState() sessionState {
	return sessionState{n.now, n.session, n.phase == phaseJoined, n.epoch, n.fenceAt(), !n.ledger.canGrant(n), n.draining}
}

// owner returns the session that can receive slots, or "" if there is none.
func (at sessionState) owner() Session {
	if at.joined {
		return at.session
	}
	return ""
}

// mustFence reports whether the node must fence now (R3).
func (n *Node) mustFence() bool { return n.now >= n.fenceAt() && !n.disabledRules.has(RuleFence) }

func (n *Node) fenceIfDue() {
	if n.phase == phaseJoined && n.mustFence() {
		n.fence("no contact with the ledger or a majority of witnesses for %s", n.p.Hold)
	}
}

// fence ends the session and starts closing the connections that depend on it (R3).
func (n *Node) fence(format string, args ...any) {
	if n.phase != phaseJoined {
		return
	}
	n.note(NoteFence, format, args...)
	n.phase, n.outdated.all = phaseFencing, true
	n.sync = nil
	n.reassert = nil
	n.watching.closing = nil
	n.ledger.recover = nil
	n.former = append(n.former, formerSession{n.session, n.lentUntil()})
	for _, b := range n.buckets {
		b.loans.handleSessionEnd()
		b.owned = 0
		b.disputed = 0
		b.recalled = 0
		b.surplus = 0
	}
}

// finishFencing begins a new session when the connections of the old one are closed.
func (n *Node) finishFencing() {
	if n.phase != phaseFencing {
		return
	}
	for _, b := range n.buckets {
		if b.committed > b.entitled() {
			return
		}
	}
	n.newSession()
}

func (n *Node) tick() {
	if n.witness != nil {
		n.witness.expire(n.now)
	}
	n.heartbeat()
	if n.phase == phaseJoined && !n.quit {
		n.watching.askWitnesses(n.sendToWitnesses, n.sessionState())
	}
	for _, b := range n.active.list {
		b.loans.forgetAbandoned(n.now)
	}
	maps.DeleteFunc(n.conflicts, func(_ string, at time.Duration) bool { return n.now-at > conflictRetention*n.p.Heartbeat })
}

func (n *Node) configure(c Configure) {
	for _, b := range sorted(c.Declared) {
		if n.buckets[b] == nil {
			n.buckets[b] = &bucketState{name: b, loans: n.lending.newLoans(b), urgent: true}
			n.buckets[b].loans.lenders.turn = len(n.buckets) - 1 // spreads the first probes over the peers
		}
	}
	n.names = sorted(n.buckets)
	n.configured.set(c, n.names)
}

// applyHint records a peer's needs and spare slots.
func (n *Node) applyHint(h Hint) {
	names := n.names
	if h.Partial {
		names = sorted(h.Needs)
	} else {
		delete(n.needs, h.From)
	}
	n.needs[h.From] = merged(n.needs[h.From], h.Needs)
	for _, name := range names {
		b := n.buckets[name]
		if b == nil {
			continue
		}
		if b.loans.lenders.report(h.From, h.Spare[name]) && b.use.Waiting > 0 {
			n.outdated.add(b)
		}
		if need := h.Needs[name]; b.resting && b.claimed > 0 && need.Slots > need.Usable { // the peer's need may lower this node's fair share
			b.claimExpiry = 0
			n.outdated.add(b)
		}
	}
}

func (n *Node) setWitnessing(on bool) {
	switch {
	case !on:
		n.witness = nil
	case n.witness == nil && n.p.isWitness(n.self.Name()):
		n.witness = newWitness(n.self.Name(), string(n.self), n.p, n.now)
	}
}

func (n *Node) setPeers(e Peers) {
	if slices.ContainsFunc(e.Processes, func(p Process) bool { return p != n.self && n.p.isWitness(p.Name()) && !slices.Contains(n.peers, p) }) {
		n.heartbeats.next = n.now // the new witness's acknowledgements count only once the ledger has its boot ID
	}
	n.peers = slices.DeleteFunc(slices.Clone(e.Processes), func(p Process) bool { return p == n.self })
	nameTaken := slices.ContainsFunc(n.peers, func(p Process) bool { return p.Name() == n.self.Name() })
	if nameTaken && !n.nameTaken {
		n.note(NoteDuplicate, "another running process has the name %s", n.self.Name())
	}
	n.nameTaken = nameTaken
	n.peers = append(n.peers, e.Siblings...)
	slices.Sort(n.peers)
	for p := range n.needs {
		if slices.Contains(n.peers, p) {
			continue
		}
		for _, b := range n.buckets {
			b.loans.lenders.report(p, 0)
		}
		// While p still has a session in the ledger, slotsOfDeadProcesses uses its last report.
		if !slices.ContainsFunc(n.members.sessions, func(s Session) bool { return s.Process() == p }) {
			delete(n.needs, p)
		}
	}
}

// stop begins the node's shutdown: it clears each bucket's usage, and gives back all borrowed
// slots. The node's owner must have closed all connections for good.
func (n *Node) stop() {
	n.quit = true
	for _, name := range n.names {
		b := n.buckets[name]
		b.committed, b.target = 0, 0
		b.use = Usage{}
		b.claimExpiry = 0
		b.loans.returnAll()
	}
}

// LentUntil returns the time until which a peer may use slots lent by this process, in
// its current session or an earlier one. Even if the process is known to be dead, the
// ledger must not free its slots before then.
func (n *Node) LentUntil() time.Duration {
	until := n.lentUntil()
	for _, f := range n.former {
		until = max(until, f.lentUntil)
	}
	return until
}

func (n *Node) lentUntil() time.Duration {
	var until time.Duration
	for _, b := range n.active.list {
		until = max(until, b.loans.lentUntil())
	}
	return until
}
