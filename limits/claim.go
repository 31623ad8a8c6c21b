package limits

import (
	"slices"
	"time"
)

// Need is a node's demand for a bucket.
type Need struct {
	Slots int
	// Tenants is the total weight of the tenants with recent requests on the node, or 0
	// if the node does not distinguish tenants.
	Tenants int
	// Keys is the number of pool keys in regular use on the node. A node with fewer slots than keys
	// must keep closing one key's connection to open another's.
	Keys int
	// Kept is the part of Slots that will not serve another request soon: connections that have been
	// leased for a long time, the slot that is reserved for lookups, and the last slot of the reserve.
	Kept int
	// Owned is the number of slots that the node owns. Usable is that number without lent slots, and
	// with borrowed ones.
	Owned, Usable int
	// Waited is how long the node's oldest request has waited. Stalled is the part of that time since a
	// connection was last released there.
	Waited, Stalled time.Duration
	Reserve         ReserveState
}

// claimLifetime is how long the result of updateClaim is reused, unless the node's own usage or slots
// change.
const claimLifetime = 250 * time.Millisecond

// updateClaim computes the node's claim: its fair share of the bucket's slots, given the needs of all
// nodes.
func (n *Node) updateClaim(b *bucketState) {
	if n.now < b.claimExpiry {
		return
	}
	b.claimExpiry = n.now + claimLifetime
	if b.need() == 0 && b.use.Keys == 0 {
		b.claimed, b.protected = 0, 0
		b.withHeadroom = 0
		b.lendsReserve = false
		b.lastSlot = false
		b.urgency = ordinary
		return
	}
	d := n.divisionOf(b)
	b.withHeadroom = d.shareWithHeadroom(b.use.Rate)
	forKeys := d.shareForKeys()
	b.protected = d.addStandby()
	b.claimed, b.lendsReserve = max(d.shareForRequests(), forKeys), d.lendsReserve()
	b.lastSlot = d.sharesLastSlot()
	b.urgency = d.urgencies()(d.nodes[0])
}

// divisionOf returns the needs of all nodes, and the slots to divide. If the ledger cannot grant slots, the nodes can
// divide only those that they can use. A slot whose transfer is unanswered has an owner, but may have no user.
func (n *Node) divisionOf(b *bucketState) division {
	d := division{nodes: make([]nodeNeed, 0, 1+len(n.peers))}
	d.add(n.self, Need{
		Slots: b.need(), Tenants: b.use.Tenants, Keys: b.use.Keys, Kept: b.use.Kept, Owned: b.owned, Usable: b.entitled(),
		Waited: b.oldestWait(n.now), Stalled: b.stalledFor(n.now), Reserve: b.use.Reserve,
	})
	for _, p := range n.peers {
		d.add(p, n.needs[p][b.name])
	}
	if n.ledger.canGrant(n) {
		d.slots = b.limit.Max - n.slotsOfDeadProcesses(b)
	} else {
		for _, p := range d.nodes {
			d.slots += p.Usable
		}
	}
	return d
}

// slotsOfDeadProcesses returns the slots that were last reported by processes that have left gossip and no
// longer call the ledger. They stay unusable until those sessions are reaped. The ledger divides them
// nevertheless, and would let no node take turns with another for the few that remain.
func (n *Node) slotsOfDeadProcesses(b *bucketState) (slots int) {
	for _, s := range n.members.sessions {
		if g := n.watching.seen[s]; g.last-g.since > 2*n.p.Heartbeat && !slices.Contains(n.peers, s.Process()) {
			slots += min(n.needs[s.Process()][b.name].Owned, b.limit.Max)
		}
	}
	return slots
}

// demand returns the number of slots that the node reports to the ledger.
func (b *bucketState) demand() int {
	return max(b.demandForRequests(), b.withHeadroom+b.loans.slotsInState(lentOut))
}

// demandForRequests returns the demand without headroom. The ledger counts lent slots as the lender's. Slots that no
// node has asked for may go to any node that needs them.
func (b *bucketState) demandForRequests() int {
	slots := b.claimed
	if b.freeAfterDemand > 0 {
		slots = max(slots, min(b.need(), b.entitled()+b.freeAfterDemand))
	}
	return slots + b.loans.slotsInState(lentOut)
}

// fixed returns the part of the demand that cannot serve the node's waiting requests (Item.Fixed). A loan
// counts for its lender, which owns the slots.
func (b *bucketState) fixed() int {
	return max(b.use.Fixed-b.loans.borrowed(), 0) + b.loans.slotsInState(lentOut)
}

// demandOutdated reports whether the ledger should soon learn the demand, although no request may be waiting. It may
// be keeping slots for demand or a turn that has passed, or the node lacks headroom.
func (b *bucketState) demandOutdated() bool {
	return b.demand() < b.reportedDemand || b.reportedTurn && b.use.Waiting == 0 || b.lacksHeadroom()
}
