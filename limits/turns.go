package limits

import (
	"math"
	"time"

	"sluice.internal/sluice.git/limits/leasetime"
)

// Fair shares say how many slots each session should have, but move only those that turn over. Turns are the rule
// for the rest: the next free slot goes to the session that has gone longest without serving a waiting request.

// findTurns gives a turn to each session that has served no waiter for longer than a slot takes to turn over, on that
// session or on any other. A session with slow requests thus waits for its own slots, unless another's are quicker.
func (a *allotment) findTurns(p *pool) {
	least := leasetime.MinPatience.Milliseconds()
	quickest := int64(math.MaxInt64)
	for _, sh := range p.shares {
		// Without the free slots, a turn would end whenever the quicker session returned its last slot that turns over.
		slots := sh.held
		if sh.unserved < sh.patience {
			slots += max(a.free, 0)
		}
		if min(slots, sh.needs()) > sh.base() {
			quickest = min(quickest, sh.patience)
		}
	}
	for s, sh := range p.shares {
		if sh.age >= least && sh.unserved >= max(min(sh.patience, quickest), least) {
			a.turns[s] = sh.unserved
		}
	}
}

func (a *allotment) hasTurn(s Session) bool { return a.turns[s] > 0 }

// turnsBefore returns the number of sessions that get a free slot before s does.
func (a *allotment) turnsBefore(s Session) (n int) {
	for _, unserved := range a.turns {
		if unserved > a.turns[s] {
			n++
		}
	}
	return n
}

// endTurnsBefore ends the turns that precede that of s (Item.Overtakes). A live session reports its wait again.
func (p *pool) endTurnsBefore(s Session) {
	a := p.allot()
	for other, unserved := range a.turns {
		if unserved > a.turns[s] {
			p.shares[other].age = 0
		}
	}
}

// urgencyLead is what each level of urgency adds to Item.Unserved, so that it outranks any wait.
const urgencyLead = 24 * time.Hour

// reportDelay is how long a governor may take to report that it has served a request.
const reportDelay = 1100 * time.Millisecond

// unservedFor returns the value for Item.Unserved.
func (b *bucketState) unservedFor(now time.Duration) time.Duration {
	grantUnreported := b.use.Version != b.version && b.useReportedAt <= b.grantedAt
	if b.use.Waiting == 0 || b.use.Unserved == 0 || b.need() <= b.entitled() || grantUnreported {
		return 0
	}
	return b.use.Unserved + max(now-b.useReportedAt-reportDelay, 0) + time.Duration(b.urgency)*urgencyLead
}

// usedTurnLocally reports whether the node has served a request with one of its own connections since it reported a
// turn. It must tell the ledger at once: as the first in turn it owes no slot, and would go on reusing that connection.
func (b *bucketState) usedTurnLocally() bool {
	served := b.useReportedAt > b.syncedAt && b.use.Unserved < leasetime.MinPatience
	return served && b.reportedTurn && b.grantedAt < b.syncedAt && b.urgency == ordinary
}

// turnTimeout is how long a free slot may wait for the session whose turn it is. A live one polls within that time.
const turnTimeout = busyInterval + pollMax/2

// recordGrant records a ledger reply that granted slots to the node, or none.
func (b *bucketState) recordGrant(granted bool, free int, now time.Duration) {
	if granted {
		b.grantedAt = now
	}
	if granted || free <= 0 || b.use.Waiting == 0 {
		b.passedOverAt = 0
	} else if b.passedOverAt == 0 {
		b.passedOverAt = now
	}
}

// takeOvertakes returns the value for Item.Overtakes, which is true at most once per turnTimeout.
func (b *bucketState) takeOvertakes(now time.Duration) bool {
	if b.passedOverAt == 0 || now-b.passedOverAt < turnTimeout {
		return false
	}
	b.passedOverAt = 0
	return b.use.Waiting > 0
}
