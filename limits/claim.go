package limits

import (
	"cmp"
	"slices"
	"sort"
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
}

// maxNeed caps the numbers that peers report, so that their products cannot overflow.
const maxNeed = 1 << 24

// claim returns the demand that the node reports to the ledger.
func (n *Node) claim(b *bucketState) int { return max(n.requestClaim(b), n.keyClaim(b)) }

// keyClaim returns how many slots the node asks for so that each pool key can keep a connection
// open. It asks for at most one per key. The peers' requests come first, and the remaining slots
// are divided among the nodes with max-min fairness.
//
// A peer's reported need is only a sample. To leave a margin, keyClaim assumes that each peer wants
// twice that need, plus one slot per pool key.
func (n *Node) keyClaim(b *bucketState) int {
	if b.use.Keys <= 1 { // with one pool key, no connection is closed to make room for another
		return 0
	}
	others := make([]Need, 0, 32)
	for _, p := range n.peers {
		others = append(others, n.needs[p][b.name])
	}
	return sort.Search(min(b.use.Keys, b.limit.Max), func(below int) bool {
		level := below + 1
		total := level
		for _, other := range others {
			need := min(other.Slots, maxNeed)
			total += max(need, min(min(other.Keys, maxNeed)+2*need, level))
		}
		return total > b.limit.Max
	})
}

// requestClaim returns how many slots the node asks for to serve its requests. That is its full
// need, unless tenant fairness reduces it.
//
// The ledger divides a bucket evenly among nodes, and knows nothing of tenants. One tenant on three
// nodes would thus get three times as many slots as all tenants of a fourth node together. So each
// node asks for no more than its tenants' share of the bucket, by weight.
//
// The peers' needs arrive by gossip and may be briefly stale. If a node with demand reports no
// tenants, as older releases do, every node asks for its full need.
func (n *Node) requestClaim(b *bucketState) int {
	need := b.need()
	if b.use.Tenants == 0 || need <= 1 {
		return need
	}
	mine := Need{Slots: need, Tenants: min(b.use.Tenants, maxNeed)}
	all, tenants := []Need{mine}, mine.Tenants
	for _, p := range n.peers {
		other := n.needs[p][b.name]
		if other.Slots == 0 {
			continue
		}
		if other.Tenants == 0 {
			return need
		}
		other = Need{Slots: min(other.Slots, maxNeed), Tenants: min(other.Tenants, maxNeed)}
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
