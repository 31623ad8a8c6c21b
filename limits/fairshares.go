package limits

import (
	"cmp"
	"slices"
)

// bid is a session's part in a division of slots. The session gets at least from, and at most upTo.
type bid struct {
	session Session
	*share
	from, upTo int
}

func (b bid) wants() int { return b.upTo - b.from }

// needs returns the demand without the slots that the session asks for in advance.
func (sh *share) needs() int { return sh.demand - sh.spare }

// base returns the fixed slots that the session keeps.
func (sh *share) base() int { return min(sh.fixed, sh.needs()) }

// remainderOrder ranks two bids that want more than level, the equal share, for the remainder of a division.
type remainderOrder func(x, y bid, level int) int

func longestWaitFirst(x, y bid, _ int) int {
	return cmp.Or(cmp.Compare(y.age, x.age), cmp.Compare(x.session, y.session))
}

// holdersFirst leaves the remainder where it is, because moving a slot costs a login.
func holdersFirst(x, y bid, level int) int {
	holds := func(b bid) int { return min(max(b.held-b.from-level, 0), 1) }
	return cmp.Or(cmp.Compare(holds(y), holds(x)), longestWaitFirst(x, y, level))
}

// divide sets the fair shares of the bids. It divides shared, the slots beyond their minimums, with max-min
// fairness: small demands are met in full, and the other sessions split the rest equally. For example,
// with 10 slots, demands of 2, 7 and 9 give fair shares of 2, 4 and 4. It returns the slots that are left.
func (a *allotment) divide(shared int, bids []bid, order remainderOrder) int {
	slices.SortFunc(bids, func(x, y bid) int { return cmp.Compare(x.wants(), y.wants()) })
	for len(bids) > 0 && bids[0].wants() <= shared/len(bids) {
		a.fair[bids[0].session] = bids[0].upTo
		shared -= bids[0].wants()
		bids = bids[1:]
	}
	if len(bids) == 0 {
		return shared
	}
	level, remainder := shared/len(bids), shared%len(bids)
	slices.SortFunc(bids, func(x, y bid) int { return order(x, y, level) })
	for i, b := range bids {
		a.fair[b.session] = b.from + level
		if i < remainder {
			a.fair[b.session]++
		}
	}
	return 0
}

// divideShares sets the fair shares. Each session keeps its fixed slots. The others go to the sessions' requests, and
// what those leave goes to the sessions that ask in advance. If the fixed slots exceed the limit, they are divided too.
func (a *allotment) divideShares(p *pool) {
	limit := max(a.limit, 0)
	bids := make([]bid, 0, len(p.shares))
	shared := limit
	for s, sh := range p.shares {
		b := bid{s, sh, sh.base(), sh.needs()}
		bids = append(bids, b)
		shared -= b.from
	}
	if shared < 0 {
		for i := range bids {
			bids[i].from = 0
		}
		a.divide(limit, bids, longestWaitFirst)
		return
	}
	left := a.divide(shared, bids, holdersFirst)
	if left == 0 {
		return
	}
	for i, b := range bids {
		bids[i].from, bids[i].upTo = b.upTo, b.demand
	}
	a.divide(left, bids, holdersFirst)
}
