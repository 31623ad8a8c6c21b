package limits

import (
	"testing"
	"time"
)

func TestOnlyManyContendedBucketsMakeANodeBusy(t *testing.T) {
	for buckets, want := range map[int]bool{1: false, 2: false, 6: true, 1200: true} {
		var l ledgerView
		now, syncs := time.Hour, 0
		for end := now + 10*time.Second; now < end; now = l.earliestSync() {
			l.recordSync(buckets, now)
			l.syncEnded = now
			syncs++
		}
		if most := syncBurst + int(10*time.Second/steadySyncInterval); syncs > most || l.isBusy(now) != want {
			t.Errorf("%d buckets: %d Syncs of at most %d, and busy is %v", buckets, syncs, most, l.isBusy(now))
		}
		if l.isBusy(now + 2*time.Second) {
			t.Errorf("%d buckets: the node stays busy", buckets)
		}
	}
}

// keepBusy charges every node for Syncs of many other buckets, which would be slow to simulate.
func (w *world) keepBusy() {
	for _, h := range w.hosts {
		if h.proc != nil {
			h.proc.node.ledger.itemsPaid = h.clock() + 2*itemBurst*steadyItemInterval
		}
	}
	w.after(time.Second, w.keepBusy)
}
