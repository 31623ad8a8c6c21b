package bucket

import (
	"maps"
	"time"

	"sluice.internal/sluice.git/backend"
)

// keyGroups groups the waiting requests by pool key, and marks the groups for which a connection is
// idle. If no group is marked, a long queue need not be searched. Otherwise the search tests each
// request's mark, which is cheaper than comparing keys.
type keyGroups struct {
	byKey map[backend.Key]*keyGroup
	round uint64 // number of calls of keyGroups.match so far
}

// keyGroup counts the waiters of one pool key. Equivalent keys share a group.
type keyGroup struct {
	waiting      int
	waitingSince time.Time // since when the group has had waiters
	matchedRound uint64    // number of the last call of match that found an idle connection for this group
}

// join counts r as waiting.
func (g *keyGroups) join(r *Request) {
	k := groupKey(r.Key, r.negotiation())
	r.group = g.byKey[k]
	if r.group == nil {
		r.group = &keyGroup{}
		g.byKey[k] = r.group
	}
	if r.group.waiting == 0 {
		r.group.waitingSince = r.arrived
	}
	r.group.waiting++
}

func (g *keyGroups) leave(r *Request) {
	r.group.waiting--
	r.group = nil
}

// match marks the groups that have an idle connection, and reports whether there are any.
func (g *keyGroups) match(idle *idleSet) bool {
	g.round++
	if idle.len() == 0 {
		return false
	}
	marked := 0
	// Keys are costly to look up, so the search ends once every group is marked.
	mark := func(k backend.Key) (all bool) {
		if group := g.byKey[k]; group != nil && group.waiting > 0 && !g.matched(group) {
			group.matchedRound = g.round
			marked++
		}
		return marked == len(g.byKey)
	}
	for _, stack := range idle.byKey {
		if len(stack.conns) == 0 {
			continue
		}
		// The last key matches clients that are logging in, which have not negotiated any features yet.
		if c := stack.conns[0]; mark(groupKey(c.Key, negotiatedBy(c))) || mark(familyOf(c)) || mark(groupKey(c.Key, negotiation{})) {
			break
		}
	}
	return marked > 0
}

// matched reports whether the latest call of match found an idle connection for the group.
func (g *keyGroups) matched(group *keyGroup) bool { return group.matchedRound == g.round }

// purge drops the groups without waiters.
func (g *keyGroups) purge() {
	maps.DeleteFunc(g.byKey, func(_ backend.Key, group *keyGroup) bool { return group.waiting == 0 })
}
