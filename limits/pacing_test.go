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
			l.recordSync(buckets, 3, now)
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

func TestBusyNodesOfALargeFleetSyncLessOften(t *testing.T) {
	for _, c := range []struct {
		buckets, sessions int
		want              time.Duration
	}{
		{1, 160, 50 * time.Millisecond},
		{120, 3, 50 * time.Millisecond},
		{120, 16, 100 * time.Millisecond},
		{120, 160, 200 * time.Millisecond},
	} {
		var l ledgerView
		for range 100 {
			now := l.earliestSync()
			l.recordSync(c.buckets, c.sessions, now)
			l.syncEnded = now
		}
		if got := l.earliestSync() - l.syncEnded; got != c.want {
			t.Errorf("%+v: the interval is %s", c, got)
		}
	}
}

// The node owns 4 slots.
func TestBusyNodeIgnoresOnlyRedundantNudges(t *testing.T) {
	for what, c := range map[string]struct {
		busy, recalled bool
		use            Usage
		wantSync       bool
	}{
		"it owes a slot and uses all": {true, true, Usage{InUse: 4}, false},
		"it is not busy":              {false, true, Usage{InUse: 4}, true},
		"it owes nothing":             {true, false, Usage{InUse: 4}, true},
		"a connection is idle":        {true, true, Usage{InUse: 3}, true},
		"a request waits":             {true, true, Usage{InUse: 4, Waiting: 1}, true},
	} {
		r := newJoinedRig(t, 0, rigParams(), 4)
		b := r.bucketState()
		b.use = c.use
		if c.busy {
			r.n.ledger.recordSync(2*itemBurst, 1, r.now)
		}
		if c.recalled {
			b.recalled = 1
		}
		r.n.handleMessage(Received{"b#1", Nudge{[]string{bucketB}}})
		if b.urgent != c.wantSync {
			t.Errorf("%s: a Sync is due: %v", what, b.urgent)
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
