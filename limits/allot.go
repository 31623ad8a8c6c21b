package limits

import (
	"cmp"
	"slices"
)

// allotment divides a bucket's slots among sessions with max-min fairness. Small demands are met in
// full, and the other sessions split the rest equally. For example, with 10 slots, demands of 2, 7
// and 9 give fair shares of 2, 4 and 4.
//
// Slots that nobody needs are also handed out equally (R17). A node can then serve its next request
// without a ledger call, even during a ledger outage.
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

// grant returns how many free slots session s gets. It adds three amounts:
//
//  1. the slots that s lacks of its fair share;
//  2. a reserve, which brings s up to an equal part of the limit;
//  3. up to "ahead" further slots, in advance.
//
// The last two apply only if no other session lacks slots. The third shrinks as free slots run out,
// so that the last slots are granted one at a time.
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

// slotsToReturn returns how many slots s should give back as they become idle. The ledger recalls
// slots when its free ones cannot bring every session up to its fair share, or when sessions own
// more than a lowered limit. Each session above its fair share contributes in proportion to its
// excess.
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

// shareFor returns the bucket's state for a reply to s. Share.Peers names the sessions that s
// should ask to sync. If s has just returned slots, those are sessions below their fair share,
// which can pick the slots up. Otherwise, if s lacks slots, they are sessions above their fair
// share.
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
