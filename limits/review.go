package limits

import (
	"slices"
	"time"
)

// outdatedBuckets is the set of buckets that the events of a step concern.
type outdatedBuckets struct {
	all    bool
	active bool // every bucket in Node.active
	some   []*bucketState
}

func (o *outdatedBuckets) add(b *bucketState) {
	if !slices.Contains(o.some, b) {
		o.some = append(o.some, b)
	}
}

// updateBuckets updates each outdated bucket once. If a probe is due, it also asks a peer for a loan regardless of that
// peer's reported spare slots (see probeInterval).
func (n *Node) updateBuckets() {
	if sessions := len(n.members.sessions); n.outdated.all || sessions != n.active.sessions {
		n.active.sessions = sessions
		n.active.addAll(n.buckets)
	}
	for _, b := range n.outdated.some {
		n.active.add(b)
	}
	buckets := n.outdated.some
	if n.outdated.all || n.outdated.active {
		buckets = n.active.list
	}
	for _, b := range buckets {
		n.updateBucket(b)
	}
	n.outdated = outdatedBuckets{some: n.outdated.some[:0]}
	if len(n.peers) == 0 || n.ledger.canGrant(n) {
		return
	}
	n.lending.prober.probeIfDue(n.now, n.names, func(name string) bool {
		b := n.buckets[name]
		lack := n.slotsToBorrow(b)
		if lack > 0 {
			b.loans.borrow(b.loans.lenders.nextToProbe(n.peers), lack, n.slotsDue(b), n.sessionState())
		}
		return lack > 0
	})
}

// updateBucket updates one bucket: it expires, returns, grants and requests loans, and
// recomputes the governor's entitlement.
func (n *Node) updateBucket(b *bucketState) {
	if disputed := b.loans.expire(n.now, b.spare()); disputed > 0 {
		b.disputed += disputed
		b.urgent = true
	}
	n.updateClaim(b)
	n.cancelStaleRecall(b)
	n.updateSurplus(b)
	retire := b.loans.returnUnneeded(b.available()-max(b.need(), b.claimed), b.spare(), n.now)
	at := n.sessionState()
	n.serveLoanRequests(b, at)
	n.updateEntitlement(b, retire)
	if lack := n.slotsToBorrow(b); lack > 0 {
		if from, spare := b.loans.lenders.best(n.peers, n.now); from != "" {
			b.loans.borrow(from, min(lack, spare), n.slotsDue(b), at)
		}
	}
	b.loans.refresh(at)
	if b.committed <= max(b.entitled(), 0) {
		b.loans.returnEnded()
	}
	b.resting = b.atRest(n.members.equalShare(b.limit.Max))
}

// cancelStaleRecall forgets the ledger's recall for other sessions while the ledger is unreachable. The slots cannot
// be returned, and peers can borrow them instead.
func (n *Node) cancelStaleRecall(b *bucketState) {
	if n.ledger.failures > 0 && !b.overLimit {
		b.recalled = 0
	}
}

// slotsToBorrow returns how many slots to ask a peer for. It is 0 if the ledger can grant
// slots, or a loan request is pending.
func (n *Node) slotsToBorrow(b *bucketState) int {
	if !b.wantsLoan() || b.loans.borrowing != nil || n.quit || n.phase == phaseFencing || n.ledger.canGrant(n) {
		return 0
	}
	return max(b.need()-b.available(), 0)
}

// slotsDue returns how many slots a lender should give even if it could use them itself. There are none
// while the ledger is only slow: the cause may be a lack of CPU, which would let loans expire while their
// slots are in use.
func (n *Node) slotsDue(b *bucketState) int {
	if n.ledger.isGranting(n) {
		return 0
	}
	return b.claimed - b.available()
}

// wantsLoan reports whether requests wait, or a recalled loan must be replaced.
func (b *bucketState) wantsLoan() bool { return b.use.Waiting > 0 || b.loans.recalled() > 0 }

// surplusHeartbeats is how many heartbeats a node waits before it gives back slots that exceed both
// its need and an equal share of the limit.
const surplusHeartbeats = 3

// updateSurplus sets b.surplus to the number of slots that the node should give back unasked. If
// the node no longer serves the bucket, that is all of them. Otherwise it keeps its need or an
// equal share of the limit, whichever is more. The rest becomes surplus after surplusHeartbeats
// heartbeats.
func (n *Node) updateSurplus(b *bucketState) {
	keep := max(b.need(), b.claimed, b.withHeadroom, n.members.equalShare(b.limit.Max))
	b.surplus = 0
	if n.configured.limits[b.name] < 0 { // this node no longer serves the bucket
		b.surplus = b.owned
	} else if n.ledger.canGrant(n) && b.owned > keep {
		if b.surplusSince == 0 {
			b.surplusSince = n.now
		}
		if n.now-b.surplusSince > surplusHeartbeats*n.p.Heartbeat {
			b.surplus = b.owned - keep
		}
	} else {
		b.surplusSince = 0
	}
}

// updateEntitlement sends the governor an Entitle if its number of slots has changed, or if it must
// close connections at once. That number excludes the slots that the node is about to give back or
// lend. The retire argument counts the borrowed slots that are to go back to their lenders.
func (n *Node) updateEntitlement(b *bucketState, retire int) {
	entitled := b.entitled()
	want := max(entitled-max(b.recalled, b.surplus)-retire-b.loans.requestedSlots(), 0)
	if n.quit {
		want = 0
	}
	force := b.committed > max(entitled, 0)
	retainsTooMuch := b.lendsReserve && !b.reserveLent && b.use.Slots > want
	if want == b.target && (!force || b.forced) && !retainsTooMuch {
		return
	}
	b.version++
	b.target = want
	b.forced = force
	b.reserveLent = b.lendsReserve
	b.committed = max(b.committed, want)
	n.emit(Entitle{b.name, b.version, want, force, b.lendsReserve, b.lastSlot})
}

// applyUsage applies a governor's report of its slot usage.
func (n *Node) applyUsage(u Usage) {
	b := n.buckets[u.Bucket]
	if b == nil || n.quit {
		return
	}
	b.use, b.useReportedAt = u, n.now
	b.claimExpiry = 0
	n.outdated.add(b)
	if u.Version == b.version {
		b.committed = max(b.target, u.Open, u.Slots)
		if b.committed <= max(b.entitled(), 0) {
			b.forced = false
		}
	}
	if u.Waiting == 0 {
		b.pollAfter, b.nextPoll = 0, 0
	}
}

// While requests wait for slots, the node keeps sending Syncs. The pause between them starts at
// pollMin and doubles up to pollMax.
const (
	pollMin = 40 * time.Millisecond
	pollMax = time.Second
)

// polls reports whether requests wait for slots that the node does not own.
func (b *bucketState) polls() bool { return b.use.Waiting > 0 && b.need() > b.unlentSlots() }

// lacksSlots reports whether the ledger should be asked for slots of b now.
func (n *Node) lacksSlots(b *bucketState) bool { return b.polls() && n.now >= b.nextPoll }

// returnable is how many slots can be given back to the ledger now.
func (n *Node) returnable(b *bucketState) int {
	return min(b.disputed+max(min(max(b.recalled, b.surplus), b.spare()), 0), max(b.unlentSlots(), 0))
}
