package limits

import "time"

// The ledger's work grows with the calls, and with the buckets that they carry. This file limits both.

// After syncBurst Syncs in quick succession, a node sends one per steadySyncInterval. More buckets then share each
// call, and the number of calls does not grow with the number of busy buckets.
const (
	syncBurst          = 10
	steadySyncInterval = 50 * time.Millisecond
)

// A node is busy while its Syncs have carried itemBurst more buckets than one per steadyItemInterval. A few contended
// buckets never cause that. A busy node polls and nudges only once per busyInterval for each bucket, and leaves out the
// reports that can wait for those polls.
const (
	itemBurst          = 100
	steadyItemInterval = 20 * time.Millisecond
	busyInterval       = 2 * pollMax
)

// The ledger serves the whole fleet, so a busy node's interval between Syncs grows with the number of sessions. Busy
// nodes together send at most 160 Syncs per second, until the interval reaches maxSyncInterval.
const (
	syncIntervalPerSession = time.Second / 160
	maxSyncInterval        = 200 * time.Millisecond
)

// pacing records a node's recent Syncs.
type pacing struct {
	syncsPaid time.Duration // when the Syncs so far would have been sent, at their steady interval
	itemsPaid time.Duration // the same for their buckets, at one per steadyItemInterval
}

func (p *pacing) recordSync(items, sessions int, now time.Duration) {
	interval := steadySyncInterval
	if p.isBusy(now) {
		interval = min(max(interval, time.Duration(sessions)*syncIntervalPerSession), maxSyncInterval)
	}
	p.syncsPaid = max(p.syncsPaid, now) + interval
	p.itemsPaid = min(max(p.itemsPaid, now)+time.Duration(items)*steadyItemInterval, now+2*itemBurst*steadyItemInterval)
}

func (p *pacing) isBusy(now time.Duration) bool {
	return p.itemsPaid-now > itemBurst*steadyItemInterval
}

// earliestSync returns the earliest time for a Sync that is not periodic.
func (l *ledgerView) earliestSync() time.Duration {
	return max(l.syncEnded+minSyncInterval, l.syncsPaid-syncBurst*steadySyncInterval)
}

// schedulePoll sets the time of the next poll for a bucket that has just been synced. The times are aligned, so that
// buckets share a Sync.
func (n *Node) schedulePoll(b *bucketState) {
	if n.ledger.isBusy(n.now) {
		b.pollAfter = busyInterval
		b.nextPoll = n.now.Truncate(pollMax) + busyInterval
		return
	}
	b.pollAfter = min(max(2*b.pollAfter, pollMin), pollMax)
	b.nextPoll = n.now.Truncate(b.pollAfter) + b.pollAfter
}

// mustReportDemand reports whether b's outdated demand needs a Sync of its own. A busy node that polls for slots
// reports it with the next poll, because its waiting requests can use any slot that the ledger keeps for it.
func (n *Node) mustReportDemand(b *bucketState) bool {
	return b.demandOutdated() && !(b.polls() && n.ledger.isBusy(n.now))
}

// ignoresNudge reports whether a busy node can skip the Sync that a peer has asked for. It can if it needs no slot,
// already owes one, and uses all the others: it calls the ledger anyway when it releases a connection.
func (n *Node) ignoresNudge(b *bucketState) bool {
	return n.ledger.isBusy(n.now) && b.use.Waiting == 0 && b.recalled > 0 && b.use.InUse >= b.owned && b.loans.none()
}

// skipsRefresh reports whether a busy node omits a bucket with unchanged demand from a periodic Sync, because another
// Sync has carried it since the last one. It does not if a connection may serve further requests meanwhile, because the
// node may owe that slot.
func (n *Node) skipsRefresh(b *bucketState) bool {
	turnsOverQuickly := b.owned > b.fixed() && b.use.Patience < n.p.Heartbeat
	return n.ledger.isBusy(n.now) && n.now-b.syncedAt < n.p.Heartbeat && !turnsOverQuickly
}
