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

	turns map[Session]int64 // the Item.Unserved of the sessions that have a turn; see turns.go
}

// allot computes the fair shares and the turns.
func (p *pool) allot() *allotment {
	a := &allotment{limit: p.limit.Max, free: p.limit.Max, fair: map[Session]int{}, held: map[Session]int{}, turns: map[Session]int64{}}
	a.divideShares(p)
	for s, sh := range p.shares {
		a.held[s] = sh.held
		a.free -= sh.held
		a.unmet += max(a.fair[s]-sh.held, 0)
		a.excess += max(sh.held-a.fair[s], 0)
	}
	a.findTurns(p)
	return a
}

// grant returns how many free slots session s gets. It adds three amounts:
//
//  1. the slots that s lacks of its fair share, but at least one if it has a turn;
//  2. a reserve, which brings s up to an equal part of the limit;
//  3. up to "ahead" further slots, in advance.
//
// The last two apply only if no other session lacks slots. The third shrinks as free slots run out,
// so that the last slots are granted one at a time.
func (a *allotment) grant(s Session, ahead int) int {
	free := a.free - a.turnsBefore(s)
	if free <= 0 {
		return 0
	}
	n := min(max(a.fair[s]-a.held[s], 0), free)
	if a.hasTurn(s) {
		n = max(n, 1)
	}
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
// excess.
//
// Those sessions may return nothing for minutes: they may be dead, or their requests blocked. So every session owes a
// slot while an earlier turn than its own has no free one to take.
func (a *allotment) slotsToReturn(s Session) (slots int) {
	mine := max(a.held[s]-a.fair[s], 0)
	if deficit := a.unmet - a.free; deficit > 0 && mine > 0 {
		slots = min(mine, ceil(deficit*mine, a.excess))
	}
	switch {
	case a.turnsBefore(s) > max(a.free, 0):
		return max(slots, min(a.held[s], 1))
	case a.hasTurn(s) && a.free >= 0:
		return 0
	}
	return slots
}

func ceil(a, b int) int { return (a + b - 1) / b }

// maxPeers limits the length of Share.Peers.
const maxPeers = 3

// shareFor returns the bucket's state for a reply to s. Share.Peers names the sessions that s
// should ask to sync. If s has just returned slots, those are sessions that can pick them up. If s
// has a turn, they are sessions whose slots turn over. Otherwise, if s lacks slots, they are
// sessions above their fair share.
func (p *pool) shareFor(s Session, a *allotment, returned bool) Share {
	out := Share{Held: a.held[s], Owe: a.slotsToReturn(s), Limit: p.limit, Free: a.free, Unmet: a.unmet, Conflict: p.conflict()}
	var gap func(Session) int64 // the largest gap sorts first
	switch {
	case returned:
		gap = func(x Session) int64 { return cmp.Or(a.turns[x], int64(a.fair[x]-a.held[x])) }
	case a.hasTurn(s):
		gap = func(x Session) int64 { return int64(a.held[x] - p.shares[x].base()) }
	case a.fair[s] > a.held[s]:
		gap = func(x Session) int64 { return int64(a.held[x] - a.fair[x]) }
	default:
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
