package limits

import (
	"cmp"
	"slices"
)

// allotment is the max-min fair division of a bucket's slots, computed by
// water-filling. No session's fair share exceeds its demand, and sessions whose demand
// cannot be met get equal shares. Slots that no session needs are distributed equally
// as well (R17), so that the next request needs no ledger call and is unaffected by a
// ledger outage.
type allotment struct {
	limit  int
	free   int // unowned slots; negative after the limit was lowered
	fair   map[Session]int
	held   map[Session]int
	unmet  int // total shortfall of the sessions below their fair share
	excess int // total excess of the sessions above their fair share
}

// allot computes the fair shares. The remainder of the division goes to the sessions
// that have waited longest.
func (p *pool) allot() *allotment {
	a := &allotment{limit: p.limit.Max, free: p.limit.Max, fair: map[Session]int{}, held: map[Session]int{}}
	order := sorted(p.shares)
	slices.SortStableFunc(order, func(x, y Session) int { return cmp.Compare(p.shares[x].demand, p.shares[y].demand) })
	rest, level := max(a.limit, 0), -1
	for i, s := range order {
		sh := p.shares[s]
		a.held[s] = sh.held
		a.free -= sh.held
		if level < 0 && sh.demand > rest/(len(order)-i) {
			level = rest / (len(order) - i) // this session and all later ones want more than an equal share of the rest
		}
		a.fair[s] = sh.demand
		if level >= 0 {
			a.fair[s] = level
		}
		rest -= a.fair[s]
	}
	slices.SortStableFunc(order, func(x, y Session) int {
		return cmp.Or(cmp.Compare(p.shares[y].age, p.shares[x].age), cmp.Compare(x, y))
	})
	for _, s := range order {
		if rest > 0 && a.fair[s] < p.shares[s].demand {
			a.fair[s]++
			rest--
		}
		a.unmet += max(a.fair[s]-a.held[s], 0)
		a.excess += max(a.held[s]-a.fair[s], 0)
	}
	return a
}

// grant returns how many free slots session s gets. First it gets up to its fair
// share. If no other session lacks slots, it also gets a reserve, up to an equal part
// of the limit, and then an advance batch of at most "ahead" slots. That batch shrinks
// with the number of free slots, so that the last slots are granted one at a time.
func (a *allotment) grant(s Session, ahead int) int {
	if a.free <= 0 {
		return 0
	}
	n := min(max(a.fair[s]-a.held[s], 0), a.free)
	if a.unmet > max(a.fair[s]-a.held[s], 0) {
		return n
	}
	free := a.free - n
	stock := min(max(ceil(a.limit, len(a.held))-a.held[s]-n, 0), free)
	free -= stock
	more := 0
	if ahead > 0 {
		more = min(ahead, free/(2*len(a.held)))
	}
	return n + stock + more
}

// slotsToReturn returns how many slots s should return as they become free: its part of the
// deficit. The deficit is the number of slots that other sessions lack, plus any excess
// over a lowered limit.
func (a *allotment) slotsToReturn(s Session) int {
	mine := max(a.held[s]-a.fair[s], 0)
	deficit := a.unmet - a.free
	if deficit <= 0 || mine == 0 {
		return 0
	}
	return min(mine, ceil(deficit*mine, a.excess))
}

func ceil(a, b int) int { return (a + b - 1) / b }

// maxPeers limits the length of Share.Peers.
const maxPeers = 3

// shareFor returns the bucket's state for s. If s has returned slots, Peers lists the
// sessions below their fair share. Otherwise, if s lacks slots, it lists the sessions
// above their fair share.
func (p *pool) shareFor(s Session, a *allotment, returned bool) Share {
	out := Share{Held: a.held[s], Owe: a.slotsToReturn(s), Limit: p.limit, Free: a.free, Unmet: a.unmet, Conflict: p.conflict()}
	gap := func(x Session) int { return a.held[x] - a.fair[x] } // the largest gap sorts first
	if returned {
		gap = func(x Session) int { return a.fair[x] - a.held[x] }
	} else if a.fair[s] <= a.held[s] {
		return out
	}
	for _, x := range sorted(a.held) {
		if x != s && gap(x) > 0 {
			out.Peers = append(out.Peers, x)
		}
	}
	slices.SortStableFunc(out.Peers, func(x, y Session) int { return cmp.Compare(gap(y), gap(x)) })
	out.Peers = out.Peers[:min(len(out.Peers), maxPeers)]
	return out
}
