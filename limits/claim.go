package limits

import (
	"cmp"
	"slices"
)

// Need is a node's demand for a bucket.
type Need struct {
	Slots int
	// Tenants is the total weight of the tenants with recent requests on the node, or 0
	// if the node does not distinguish tenants.
	Tenants int
}

// maxNeed caps the numbers that peers report, so that their products cannot overflow.
const maxNeed = 1 << 24

// claim returns the demand that the node reports to the ledger. The ledger divides a
// bucket evenly among nodes, so a tenant with clients on three nodes would get three
// times as much as all the tenants of a single node. With tenant fairness, a node
// therefore claims no more than its tenants' weighted share across the fleet.
//
// The needs of other nodes arrive by gossip and may be briefly stale. If a node with
// demand reports no tenants, as older releases do, every node claims its full need.
func (n *Node) claim(b *bucketState) int {
	need := b.need()
	if b.use.Tenants == 0 || need <= 1 {
		return need
	}
	mine := Need{need, min(b.use.Tenants, maxNeed)}
	all, tenants := []Need{mine}, mine.Tenants
	for _, p := range n.peers {
		other := n.needs[p][b.name]
		if other.Slots == 0 {
			continue
		}
		if other.Tenants == 0 {
			return need
		}
		other = Need{min(other.Slots, maxNeed), min(other.Tenants, maxNeed)}
		all, tenants = append(all, other), tenants+other.Tenants
	}
	slices.SortFunc(all, func(x, y Need) int { return cmp.Compare(x.Slots*y.Tenants, y.Slots*x.Tenants) })
	rest := b.limit.Max
	for _, x := range all {
		if x.Slots*tenants > rest*x.Tenants { // x and all later nodes want more than their share
			break
		}
		if x == mine {
			return need
		}
		rest, tenants = rest-x.Slots, tenants-x.Tenants
	}
	return min(max((mine.Tenants*rest+tenants/2)/tenants, 1), need)
}
