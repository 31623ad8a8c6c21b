package admission

import "sluice.internal/sluice.git/actors/queue/patience"

// Owner is the bucket and tenant that are charged for the memory of a waiting request.
type Owner struct {
	Bucket string
	Tenant patience.Source
}

// Place is one waiting request's entry in the count that limits their memory.
type Place struct {
	owner     Owner
	inReserve bool // taken from the reserve
}

// places counts waiters by owner, and divides a reserve of further places among the owners once
// memory.unreservedPlaces requests are waiting.
//
// A waiter never loses its place, so each owner's share must leave room for owners that have no waiters
// yet. A bucket may therefore hold only as much of the reserve as remains free, and a tenant may have only
// as many waiters as its bucket could still add. The maps have no entries for owners without waiters.
type places struct {
	waitersByOwner   map[Owner]int  // all waiters
	reservedByBucket map[string]int // waiters in the reserve
	reserved         int
}

// withinShare reports whether o may take a place in a reserve of the given size.
func (p *places) withinShare(o Owner, reserve int) bool {
	free := reserve - p.reserved
	return p.waitersByOwner[o] < free-p.reservedByBucket[o.Bucket]
}

// add counts a place that is taken (1) or freed (-1).
func (p *places) add(place Place, n int) {
	p.waitersByOwner = addCount(p.waitersByOwner, place.owner, n)
	if place.inReserve {
		p.reservedByBucket = addCount(p.reservedByBucket, place.owner.Bucket, n)
		p.reserved += n
	}
}

func addCount[K comparable](counts map[K]int, key K, n int) map[K]int {
	if counts == nil {
		counts = map[K]int{}
	}
	counts[key] += n
	if counts[key] == 0 {
		delete(counts, key)
	}
	return counts
}
