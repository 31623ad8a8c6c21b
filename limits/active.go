package limits

import (
	"iter"
	"slices"
	"strings"
)

// activeBuckets are the buckets that a timer or a ledger reply can change, or that need a timer or a Sync. All other
// buckets, usually most, are at rest (see atRest), and a step skips them. Code that changes a bucket must add it.
type activeBuckets struct {
	list     []*bucketState // sorted by name
	sessions int            // size of the member list when all buckets were last made active
}

// add makes b active, until an update finds it at rest.
func (a *activeBuckets) add(b *bucketState) {
	b.resting = false
	i, found := slices.BinarySearchFunc(a.list, b.name, func(x *bucketState, name string) int { return strings.Compare(x.name, name) })
	if !found {
		a.list = slices.Insert(a.list, i, b)
	}
}

func (a *activeBuckets) addAll(buckets map[string]*bucketState) {
	for _, b := range buckets {
		a.add(b)
	}
}

// dropResting removes the buckets that the previous step left at rest.
func (a *activeBuckets) dropResting() {
	a.list = slices.DeleteFunc(a.list, func(b *bucketState) bool { return b.resting })
}

// atRest reports whether a bucket that has just been updated has no deadline, needs no Sync, and
// would stay the same in further updates. equalShare is its limit divided among the sessions: only
// slots above that can become surplus.
func (b *bucketState) atRest(equalShare int) bool {
	wantsNothing := b.use.Waiting == 0 && !b.urgent
	owesNothing := b.recalled == 0 && b.disputed == 0
	noSurplus := b.surplus == 0 && b.surplusSince == 0 && b.owned <= equalShare
	return wantsNothing && owesNothing && noSurplus && b.loans.none() && !b.demandOutdated()
}

// Active returns the buckets that the last Step may have changed, and all that have loans. For any
// other bucket, [Node.Until] is still 0, or is still [Params.Guard] before [Node.ValidUntil].
func (n *Node) Active() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, b := range n.active.list {
			if !yield(b.name) {
				return
			}
		}
	}
}
