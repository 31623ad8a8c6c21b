package limits

import "time"

// bucketState is a node's accounting of one bucket's slots.
type bucketState struct {
	name         string
	limit        Limit
	conflict     string // describes a mismatch with other nodes' max_connections; empty if none
	appliedLimit int    // this node's last configured max_connections that was in effect in the ledger

	owned    int // slots owned according to the ledger, minus those returned since
	disputed int // owned slots that another session may own too; they are given back, never used
	loans    *loans

	// version, target, forced and reserveLent describe the last Entitle. committed is an upper bound
	// on the connections that the governor has open or may open.
	version       uint64
	target        int
	forced        bool
	reserveLent   bool
	committed     int
	use           Usage
	useReportedAt time.Duration // when use arrived

	claimed      int  // the node's fair share of the slots; see updateClaim
	protected    int  // the part of claimed that the node does not lend as idle; see division.addStandby
	withHeadroom int  // the claim with the free slots that the node asks for in advance, or 0; see headroom.go
	lendsReserve bool // see division.lendsReserve
	lastSlot     bool // see division.sharesLastSlot
	urgency      urgency
	claimExpiry  time.Duration

	recalled        int  // slots that the ledger has recalled
	surplus         int  // slots to give back to the ledger unasked; see updateSurplus
	freeAfterDemand int  // free slots in the ledger minus the sessions' unmet demand; negative if the ledger recalls slots
	overLimit       bool // sessions own more than a lowered limit
	asked           askedHolders

	resting bool // the last update found atRest true, and nothing has changed the bucket since

	urgent         bool          // sync this bucket without waiting for the next heartbeat
	syncedAt       time.Duration // when a Sync last included this bucket
	reportedDemand int           // the demand in the last Sync that included this bucket
	reportedFixed  int           // the fixed slots in that Sync
	reportedTurn   bool          // that Sync may have given the session a turn
	pollAfter      time.Duration
	nextPoll       time.Duration
	surplusSince   time.Duration // when the node began to own more than it needs; 0 if it does not
	grantedAt      time.Duration // when the ledger last granted slots
	passedOverAt   time.Duration // since when the ledger has had free slots, but none for waiting requests; or 0
	growth         float64       // decaying sum of recently granted slots
}

// entitled is how many connections may be open (R2).
func (b *bucketState) entitled() int { return b.unlentSlots() - b.disputed + b.loans.borrowed() }

// unlentSlots returns the number of owned slots that are not lent.
func (b *bucketState) unlentSlots() int { return b.owned - b.loans.lentSlots() }

// spare returns how many of the node's usable slots are certain to have no connection. The bucket's
// governor (its pool manager) has released them, so they can be lent or given back.
func (b *bucketState) spare() int { return b.entitled() - b.committed }

// need returns the number of slots that would serve all current requests.
func (b *bucketState) need() int { return b.use.InUse + b.use.Waiting }

// available returns the slots that the node can use, without those that their lenders want back.
func (b *bucketState) available() int { return b.entitled() - b.loans.recalled() }

// oldestWait returns how long the oldest request has waited. It adds the time since the governor's last
// report, because a governor reports only changes.
func (b *bucketState) oldestWait(now time.Duration) time.Duration {
	if b.use.Waiting == 0 {
		return b.use.Age
	}
	return b.use.Age + max(now-b.useReportedAt, 0)
}

// stalledFor returns how long requests have waited without any connection being released (Need.Stalled).
func (b *bucketState) stalledFor(now time.Duration) time.Duration {
	if b.use.Waiting == 0 {
		return 0
	}
	return b.use.Stalled + max(now-b.useReportedAt, 0)
}

// reassertable returns how many slots this node would claim if the ledger were lost. Heartbeats
// report this number to the witnesses. Besides the owned slots, it includes slots just transferred
// to a borrower, because the borrower may not yet know that it owns them.
func (b *bucketState) reassertable() int { return b.owned + b.loans.slotsInState(lentMoved) }
