package limits

import (
	"cmp"
	"slices"
)

// bid is a session's part in a division of slots. The session gets its base, and shares the slots
// beyond all bases with the others.
type bid struct {
	session Session
	*share
	base int
}

func (b bid) wants() int { return b.demand - b.base }

// remainderOrder ranks two bids that want more than level, the equal share, for the remainder of a division.
type remainderOrder func(x, y bid, level int) int

func longestWaitFirst(x, y bid, _ int) int {
	return cmp.Or(cmp.Compare(y.age, x.age), cmp.Compare(x.session, y.session))
}

// holdersFirst leaves the remainder where it is, because moving a slot costs a login.
func holdersFirst(x, y bid, level int) int {
	holds := func(b bid) int { return min(max(b.held-b.base-level, 0), 1) }
	return cmp.Or(cmp.Compare(holds(y), holds(x)), longestWaitFirst(x, y, level))
}

// divide sets the fair shares of the bids. It divides shared, the slots beyond their bases, with max-min
// fairness: small demands are met in full, and the other sessions split the rest equally. For example,
// with 10 slots, demands of 2, 7 and 9 give fair shares of 2, 4 and 4.
func (a *allotment) divide(shared int, bids []bid, order remainderOrder) {
	slices.SortFunc(bids, func(x, y bid) int { return cmp.Compare(x.wants(), y.wants()) })
	for len(bids) > 0 && bids[0].wants() <= shared/len(bids) {
		a.fair[bids[0].session] = bids[0].demand
		shared -= bids[0].wants()
		bids = bids[1:]
	}
	if len(bids) == 0 {
		return
	}
	level, remainder := shared/len(bids), shared%len(bids)
	slices.SortFunc(bids, func(x, y bid) int { return order(x, y, level) })
	for i, b := range bids {
		a.fair[b.session] = b.base + level
		if i < remainder {
			a.fair[b.session]++
		}
	}
}

// divideByDemand divides the whole limit, regardless of what the slots are used for.
func (a *allotment) divideByDemand(p *pool) {
	bids := make([]bid, 0, len(p.shares))
	for s, sh := range p.shares {
		bids = append(bids, bid{session: s, share: sh})
	}
	a.divide(max(a.limit, 0), bids, longestWaitFirst)
}

// starvedAge is the Item.Age, in milliseconds, from which a session that has only fixed slots is starved.
// Ordinary recalls take less time.
const starvedAge = 1000

// divideBeyondFixed corrects the result of divideByDemand for the sessions in fixed, which report Item.Fixed.
// Each keeps its fixed slots, and they share the others. The remaining sessions keep their fair shares, so
// that the scripts of earlier releases agree about those.
//
// Nothing changes if there are too few other slots for each session to get one. No division could then
// serve all sessions, and this one would never recall a fixed slot that its client releases.
func (a *allotment) divideBeyondFixed(p *pool, fixed map[Session]int) {
	bids := make([]bid, 0, len(fixed))
	shared, wanting := max(a.limit, 0), 0
	for s, sh := range p.shares {
		n, reports := fixed[s]
		if !reports {
			shared -= a.fair[s]
			continue
		}
		b := bid{s, sh, min(n, sh.demand)}
		bids = append(bids, b)
		shared -= b.base
		wanting += min(b.wants(), 1)
	}
	if shared < wanting {
		return
	}
	a.divide(shared, bids, holdersFirst)
	for _, b := range bids {
		switch turning := b.held - b.base; {
		case turning <= 0 && b.wants() > 0 && b.age >= starvedAge:
			a.starved = append(a.starved, b.session)
		case turning > 1:
			a.donors = append(a.donors, b.session)
		}
	}
}
