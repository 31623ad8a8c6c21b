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
// buckets never cause that. A busy node polls and nudges only once per busyInterval for each bucket.
const (
	itemBurst          = 100
	steadyItemInterval = 20 * time.Millisecond
	busyInterval       = 2 * pollMax
)

// pacing records a node's recent Syncs.
type pacing struct {
	syncsPaid time.Duration // when the Syncs so far would have been sent, at one per steadySyncInterval
	itemsPaid time.Duration // the same for their buckets, at one per steadyItemInterval
}

func (p *pacing) recordSync(items int, now time.Duration) {
	p.syncsPaid = max(p.syncsPaid, now) + steadySyncInterval
	p.itemsPaid = min(max(p.itemsPaid, now)+time.Duration(items)*steadyItemInterval, now+2*itemBurst*steadyItemInterval)
}

func (p *pacing) isBusy(now time.Duration) bool {
	return p.itemsPaid-now > itemBurst*steadyItemInterval
}

// earliestSync returns the earliest time for a Sync that is not periodic.
func (l *ledgerView) earliestSync() time.Duration {
	return max(l.syncEnded+minSyncInterval, l.syncsPaid-syncBurst*steadySyncInterval)
}
