package limits

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// handleAnswer handles the result of a ledger call.
func (n *Node) handleAnswer(a Answer) {
	l := &n.ledger
	if !l.busy || n.isStaleAnswer(a) {
		return
	}
	op, sent := l.op, l.sent
	l.busy, l.op = false, nil
	if d, declaring := op.(Declare); declaring && !d.Change && (a.Failed || a.Reply.Status != OK) {
		n.configured.declareAll = true
	}
	if a.Failed {
		l.failures++
		l.next = n.now + min(retryMin<<min(l.failures, 10), n.p.Heartbeat/2)
		if !l.lost && l.failures > 2 {
			l.lost = true
			n.note(NoteLost, "the ledger is not responding")
		}
		return
	}
	if l.lost {
		n.note(NoteFound, "the ledger is reachable again")
	}
	l.failures = 0
	l.next = 0
	l.lost = false
	l.lastReplyAt = n.now
	l.replid = a.Reply.Replid
	n.watching.trackRecovery(a.Reply, n.now)
	if a.Reply.Status != Empty {
		// Bootstrap is only for a fleet that has no ledger yet. If the ledger is missing
		// later, it was lost, and other nodes may hold slots that it had granted.
		n.p.Bootstrap = false
	}
	switch a.Reply.Status {
	case Empty, Discont:
		n.startRecovery(a.Reply)
	case OtherConfig, WrongType:
		if a.Reply.Status == WrongType {
			n.noteConflict("the ledger's Redis key contains other data")
		} else {
			n.noteConflict("the fleet is configured with %s, this node with %s", a.Reply.Config, n.p.Fingerprint())
		}
		l.next = n.now + n.p.Heartbeat
		l.helloDone = n.phase != phaseNotJoined
	default:
		if n.phase == phaseJoined && n.disabledRules.epochsDiffer(a.Reply.Epoch, n.epoch) {
			n.handleOtherEpoch(op, a.Reply)
			return
		}
		n.handleReply(op, sent, a.Reply)
	}
}

// isStaleAnswer reports whether the response belongs to a call other than the one
// in flight (R4).
func (n *Node) isStaleAnswer(a Answer) bool {
	return a.Call != n.ledger.call && !n.disabledRules.has(RuleReplyMatch)
}

// startRecovery prepares a new epoch for a ledger that may have lost data.
func (n *Node) startRecovery(r Reply) {
	l := &n.ledger
	l.open, l.eligible = false, false
	if l.recover != nil && l.recover.Replid == r.Replid {
		return
	}
	if l.recoveryNeededAt == 0 {
		l.recoveryNeededAt = n.now
	}
	have := n.epoch
	if n.phase == phaseNotJoined {
		have = Epoch{}
	}
	n.recoverFrom(have)
	l.recover.Replid = r.Replid
	l.recover.Open = n.p.Bootstrap && n.phase == phaseNotJoined && r.Status == Empty
}

// recoverFrom prepares a Recover call that moves the ledger beyond the given epoch.
// It is addressed to the store that replied last.
func (n *Node) recoverFrom(have Epoch) {
	n.ledger.recover = &Recover{
		Have: have, Memory: n.phase == phaseJoined && n.members.complete, Replid: n.ledger.replid, Tag: n.tag(), Config: n.p.Fingerprint(),
		Members: n.members.sessions, Limits: n.limits(),
	}
}

// limits returns this node's copy of the buckets' limits, for a recovering ledger to restore. A
// bucket is included only if the node serves it or owns slots in it. The ledger may have removed
// the other buckets; see Sync.Forgets.
func (n *Node) limits() map[string]Limit {
	out := map[string]Limit{}
	for name, b := range n.buckets {
		if b.limit.Ver > 0 && (n.configured.limits[name] >= 0 || b.reassertable() > 0) {
			out[name] = b.limit
		}
	}
	return out
}

// handleOtherEpoch adopts the ledger's epoch if it is higher, or recovers a ledger that is
// behind (R6).
func (n *Node) handleOtherEpoch(op Op, r Reply) {
	l := &n.ledger
	if _, recovered := op.(Recover); !recovered && r.Epoch.N <= n.epoch.N {
		if l.recover == nil {
			n.startRecovery(r)
		}
		return
	}
	n.adopt(r.Epoch)
}

func (n *Node) adopt(e Epoch) {
	l := &n.ledger
	l.recover = nil
	l.recoveryNeededAt = 0
	l.eligible = false
	n.epoch, n.members.version = e, 0
	n.sync = nil
	n.reassert = nil
	n.outdated.all = true
	own := Counts{}
	for name, b := range n.buckets {
		b.owned += b.loans.handleLedgerLoss()
		if b.owned > 0 {
			own[name] = b.owned
		}
		b.recalled, b.urgent = 0, true
	}
	n.seq++
	pins := map[string]string{}
	for w, boot := range n.heartbeats.reportedBootIDs {
		pins[w] = boot
	}
	n.reassert = &Reassert{
		Epoch: e, Session: n.session, Config: n.p.Fingerprint(), Seq: n.seq, Pins: pins, Owned: own,
		Declared: n.configured.limits, Limits: n.limits(), Memory: n.members.complete, Members: slices.Clone(n.members.sessions),
	}
	n.note(NoteRecover, "the ledger is starting epoch %s", e)
}

// handleReply handles a reply from a usable ledger, according to the op that it answers.
func (n *Node) handleReply(op Op, sent time.Duration, r Reply) {
	l := &n.ledger
	if !l.open && r.Open && n.phase == phaseJoined {
		n.note(NoteOpen, "the ledger is open in epoch %s", r.Epoch)
	}
	l.open = r.Open
	switch op := op.(type) {
	case Hello:
		n.epoch = r.Epoch
		l.helloDone = true
		l.recover = nil
		l.recoveryNeededAt = 0
	case Recover:
		l.recover, l.recoveryNeededAt = nil, 0
		switch {
		case n.phase != phaseJoined:
			n.epoch, l.helloDone = r.Epoch, true
		case r.Epoch != n.epoch:
			n.adopt(r.Epoch)
		}
	case Join:
		n.handleJoinReply(op, sent, r)
	case Reassert:
		n.handleReassertReply(op, sent, r)
	case Sync:
		n.handleSyncReply(op, sent, r)
	case Declare:
		if r.Status == OK {
			n.configured.acknowledge(op)
			n.applyShares(r.Buckets, false)
		} else {
			n.handleLostSession(r)
		}
	case Leave:
		n.handleLeaveReply(op)
	case List:
		n.watching.recordList(r, n.now)
		n.inheritWitnesses(r)
	case Close:
		n.watching.closing = nil
	case Reap:
		if r.Status == OK {
			n.handleReaped(op.Session)
		}
	}
}

func (n *Node) handleReaped(s Session) {
	n.note(NoteReaped, "session %s was declared dead", s)
	n.watching.recordReaped(s)
	n.outdated.all = true
	for _, b := range n.buckets {
		b.urgent = true
	}
}

func (n *Node) handleLostSession(r Reply) {
	if r.Status == NoSession {
		n.fence("the ledger no longer has session %s", n.session)
	}
}

// renew extends the session's right to its slots. The slot timeout counts from when the
// call was sent, because the ledger renewed the session before the reply arrived (R5).
func (n *Node) renew(sent time.Duration) {
	if n.disabledRules.has(RuleSendTime) {
		sent = n.now
	}
	n.renewedUntil = max(n.renewedUntil, sent+minusDrift(n.p.Hold))
}

func (n *Node) handleJoinReply(op Join, sent time.Duration, r Reply) {
	switch {
	case r.Status == OtherEpoch:
		n.epoch = r.Epoch
		return
	case r.Status == Refused && op.Session == n.session:
		// An earlier Join succeeded but its reply was lost, and the ledger has since begun
		// a recovery that waits for this session. The session never held a slot, so it is
		// simply replaced.
		n.former = append(n.former, formerSession{session: n.session})
		n.newSession()
		return
	case r.Status != OK || op.Session != n.session:
		n.ledger.next = n.now + n.p.Heartbeat/2
		return
	}
	n.phase = phaseJoined
	n.heartbeats.majorityAt = n.now
	n.renew(sent)
	n.members.updateFrom(r)
	n.applyShares(r.Buckets, true)
	n.ledger.nextSync, n.heartbeats.next = n.now, n.now
	n.configured.declareAll = !maps.Equal(op.Declared, n.configured.limits)
	n.note(NoteJoined, "session %s joined the ledger in epoch %s", n.session, r.Epoch)
}

func (n *Node) handleReassertReply(op Reassert, sent time.Duration, r Reply) {
	if n.reassert == nil || n.reassert.Seq != op.Seq {
		return
	}
	switch r.Status {
	case OK:
		n.members.updateFrom(r)
		n.applyShares(r.Buckets, false)
		n.renew(sent)
	case Stale: // an earlier attempt succeeded, and its reply was lost
	case NoSession:
		n.handleLostSession(r)
		return
	default:
		n.ledger.next = n.now + n.p.Heartbeat/2
		return
	}
	n.reassert = nil
	n.heartbeats.setPins(op.Pins, n.p)
	n.ledger.nextSync = n.now
}

func (n *Node) handleSyncReply(op Sync, sent time.Duration, r Reply) {
	l := &n.ledger
	if n.sync == nil || n.sync.Seq != op.Seq {
		return
	}
	switch r.Status {
	case OK:
	case NoSession:
		n.handleLostSession(r)
		return
	case Stale:
		n.sync = nil
		return
	default:
		return
	}
	n.sync = nil
	l.syncEnded, l.eligible = n.now, r.Clear
	n.heartbeats.setPins(op.Pins, n.p)
	if r.Clear && r.Open && !l.everEligible && n.witnessesRecorded() {
		l.everEligible = true
		n.note(NoteSettled, "the ledger is granting slots to session %s", n.session)
	}
	n.renew(sent)
	n.members.updateFrom(r)
	for _, id := range r.Moved {
		n.takeOwnershipOfLoan(id)
	}
	for _, b := range n.active.list {
		b.loans.settleMoves(r.Buckets[b.name].Moved)
	}
	n.applyShares(r.Buckets, true)
	n.nudgePeers(op.Items, r.Buckets)
}

// nudgePeers asks other sessions to call the ledger. For a bucket in which the Sync returned slots, those
// are the sessions that wait for them. For any other bucket, they are sessions that can give up slots.
func (n *Node) nudgePeers(items []Item, shares map[string]Share) {
	hints := map[Process][]string{}
	for _, i := range items {
		sessions := shares[i.Bucket].Peers
		if i.Return == 0 {
			sessions = n.holdersToAsk(n.buckets[i.Bucket], sessions)
		} else if n.ledger.isBusy(n.now) {
			sessions = sessions[:min(len(sessions), i.Return)]
		}
		for _, s := range sessions {
			if p := s.Process(); p != n.self {
				hints[p] = append(hints[p], i.Bucket)
			}
		}
	}
	for _, p := range sorted(hints) {
		n.emit(Send{p, Nudge{hints[p]}})
	}
}

// takeOwnershipOfLoan turns borrowed slots into owned ones, after the ledger has transferred the
// loan to this session. The same reply counts its slots in Held.
func (n *Node) takeOwnershipOfLoan(id string) {
	for _, b := range n.active.list {
		if slots := b.loans.convertToOwned(id); slots > 0 {
			b.owned += slots // provisional, until applyShares reads the bucket's Held
			b.urgent = true
		}
	}
}

// applyShares copies each bucket's limit and number of recalled slots from a ledger reply. If the
// held flag is set, it also copies the number of owned slots.
func (n *Node) applyShares(all map[string]Share, held bool) {
	for _, name := range sorted(all) {
		b, sh := n.buckets[name], all[name]
		if b == nil {
			continue
		}
		n.active.add(b)
		b.limit, b.recalled = sh.Limit, sh.Owe
		if held {
			if sh.Free >= 0 {
				// A grant ends the node's turn, so the same reply may recall that slot for the next turn. The node uses it
				// first. Otherwise the slot could pass between the waiting nodes without serving any.
				b.recalled = min(sh.Owe, b.owned)
			}
			b.recordGrant(sh.Held > b.owned, sh.Free, n.now)
			if sh.Held > b.owned {
				b.growth = min(b.growth+float64(sh.Held-b.owned), 64)
				b.pollAfter, b.nextPoll = 0, 0
				b.asked = askedHolders{}
			} else {
				b.growth /= 2
			}
			b.owned = sh.Held
		}
		b.freeAfterDemand = sh.Free - sh.Unmet
		b.overLimit = sh.Free < 0
		b.claimExpiry = 0
		// If this node's limit is not in effect, declare it again. The last session that disagreed
		// may have ended, and the ledger checks for agreement only when a limit is declared. But do
		// not repeat a limit that was in effect before: someone has replaced it on purpose.
		if mine := n.configured.limits[name]; mine == sh.Limit.Max {
			b.appliedLimit = mine
		} else if sh.Conflict && mine > 0 && mine != b.appliedLimit {
			n.configured.repeat(n.now, n.p.Heartbeat)
		}
		n.compareLimits(b, sh)
	}
}

// compareLimits updates b.conflict, which describes how the nodes disagree on the bucket's limit.
// It emits a Note for each new description. There is no conflict while this node's own change is
// still on its way to the ledger.
func (n *Node) compareLimits(b *bucketState, sh Share) {
	mine, before := n.configured.limits[b.name], b.conflict
	switch {
	case !sh.Conflict || mine <= 0 || n.configured.changed[b.name]:
		b.conflict = ""
		return
	case mine == sh.Limit.Max:
		b.conflict = fmt.Sprintf("bucket %s: nodes are configured with different max_connections; %d is in effect, as configured on this node; reload the other nodes with the same value", b.name, mine)
	default:
		b.conflict = fmt.Sprintf("bucket %s: nodes are configured with different max_connections; %d is in effect, and this node is configured with %d", b.name, sh.Limit.Max, mine)
	}
	if b.conflict != before {
		n.emit(Note{NoteConflict, b.conflict})
	}
}

func (n *Node) handleLeaveReply(op Leave) {
	n.former = slices.DeleteFunc(n.former, func(f formerSession) bool { return f.session == op.Session })
	if op.Session == n.session && n.quit {
		n.phase = phaseLeft
		n.nudgeWaitingPeers()
		n.emit(Left{})
	}
}

// nudgeWaitingPeers asks the peers that have waiting requests to pick up the slots of a session that has left.
func (n *Node) nudgeWaitingPeers() {
	for _, p := range n.peers {
		waiting := slices.DeleteFunc(slices.Clone(n.names), func(b string) bool { return n.needs[p][b].Waited == 0 })
		if len(waiting) > 0 {
			n.emit(Send{p, Nudge{waiting}})
		}
	}
}
