package limits

import (
	"cmp"
	"slices"
)

// allotment is the division of a bucket's slots among sessions, from which grants and recalls follow.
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

	// A session above its fair share may return nothing for minutes: it may be dead, or its requests blocked.
	// So each starved session gets one slot from the donors, even if those are below their fair shares.
	starved []Session // their requests have waited long, and they own only fixed slots
	donors  []Session // they own at least two slots that are not fixed
}

// allot computes the fair shares. fixed has the Item.Fixed of each session that reports it.
func (p *pool) allot(fixed map[Session]int) *allotment {
	a := &allotment{limit: p.limit.Max, free: p.limit.Max, fair: map[Session]int{}, held: map[Session]int{}}
	a.divideByDemand(p)
	a.divideBeyondFixed(p, fixed)
	for s, sh := range p.shares {
		a.held[s] = sh.held
		a.free -= sh.held
		a.unmet += max(a.fair[s]-sh.held, 0)
		a.excess += max(sh.held-a.fair[s], 0)
	}
	return a
}

// freeFor returns the free slots that s may take. One is left for each other starved session.
func (a *allotment) freeFor(s Session) int {
	free := a.free - len(a.starved)
	if slices.Contains(a.starved, s) {
		return min(max(free, 0)+1, a.free)
	}
	return free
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
	free := a.freeFor(s)
	if free <= 0 {
		return 0
	}
	n := min(max(a.fair[s]-a.held[s], 0), free)
	if a.unmet > max(a.fair[s]-a.held[s], 0) {
		return n
	}
	free -= n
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
// excess. A donor returns at least one slot while a starved session has no free one to take.
func (a *allotment) slotsToReturn(s Session) int {
	mine := max(a.held[s]-a.fair[s], 0)
	deficit := a.unmet - a.free
	switch {
	case deficit > 0 && mine > 0:
		return min(mine, ceil(deficit*mine, a.excess))
	case len(a.starved) > max(a.free, 0) && slices.Contains(a.donors, s):
		return 1
	}
	return 0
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
