package limits

import (
	"cmp"
	"slices"
	"time"
)

// nudgeTimeout is how long a node waits for a slot from the session that it has sent a Nudge, before it
// nudges others.
const nudgeTimeout = 200 * time.Millisecond

// askedHolders records the sessions that a node has sent a Nudge since it last got a slot of a bucket.
type askedHolders struct {
	sessions []Session
	until    time.Duration // when the nudgeTimeout of the last Nudge ends
}

// holdersToAsk returns the sessions to nudge for slots that the node lacks. listed are those that the
// ledger names. Each session that calls the ledger meanwhile is told to return at least one slot, so the
// node asks one session first, and several only if that one returns no slot.
func (n *Node) holdersToAsk(b *bucketState, listed []Session) []Session {
	a := &b.asked
	if len(listed) == 0 {
		*a = askedHolders{}
		return nil
	}
	asked := func(s Session) bool { return slices.Contains(a.sessions, s) }
	count, timeout, busy := 1, nudgeTimeout, n.ledger.isBusy(n.now)
	switch {
	case n.now < a.until && (busy || slices.ContainsFunc(listed, asked)):
		return nil
	case busy:
		timeout = busyInterval
	case n.now >= a.until && len(a.sessions) > 0:
		count = maxPeers
	}
	holders := n.possibleHolders(b, listed)
	if others := slices.DeleteFunc(slices.Clone(holders), asked); len(others) > 0 {
		holders = others
	} else {
		a.sessions = nil
	}
	holders = holders[:min(len(holders), count)]
	a.sessions = append(a.sessions, holders...)
	a.until = n.now + timeout
	return holders
}

// possibleHolders returns the sessions that may have slots to give, the most likely first. The ledger
// lists at most maxPeers, and does not know which of them are alive.
func (n *Node) possibleHolders(b *bucketState, listed []Session) []Session {
	var live, unlisted, absent []Session
	for _, s := range listed {
		if n.canNudge(s) {
			live = append(live, s)
		} else {
			absent = append(absent, s)
		}
	}
	if len(listed) == maxPeers {
		unlisted = slices.DeleteFunc(slices.Clone(n.members.sessions), func(s Session) bool { return !n.canNudge(s) || slices.Contains(listed, s) })
		offers := b.loans.lenders.offers
		slices.SortStableFunc(unlisted, func(x, y Session) int { return cmp.Compare(offers[y.Process()].slots, offers[x.Process()].slots) })
	}
	return slices.Concat(live, unlisted, absent)
}

// canNudge reports whether s is a session of another process that a nudge can reach. A node's previous
// process is not a peer, but the process with the same name passes nudges on to it.
func (n *Node) canNudge(s Session) bool {
	name := s.Name()
	return s.Process() != n.self && (name == n.self.Name() || slices.ContainsFunc(n.peers, func(p Process) bool { return p.Name() == name }))
}
