package blocking

import (
	"cmp"
	"slices"
)

// Stalls reports whether blocked requests hold at least a quarter of max_connections.
func Stalls(blocked, limit int) bool { return limit > 0 && 4*blocked >= limit }

// mayTimeOut reports whether the blocker is a client that is idle in a transaction, with no schema lock in its chain.
func (b Blocker) mayTimeOut() bool {
	return b.Unchanged && b.InTransaction && !b.NotReading && b.SchemaChange == nil
}

// Candidates returns the blockers that meet the conditions of idle_blocker_timeout. limit is the bucket's
// max_connections. The blocker that has been idle longest is first, because that order does not change with the load.
// r may be nil.
func (r *Report) Candidates(limit int) []Blocker {
	if r == nil || r.Waiting+r.SetAside == 0 {
		return nil
	}
	idle := selectBlockers(r.Blockers, Blocker.mayTimeOut)
	all := selectBlockers(idle, func(b Blocker) bool { return Stalls(b.Demand(), limit) })
	if len(all) == 0 && !r.allWaitForOwnLimits() && r.isStalledBy(idle) {
		longest := idle[0].Demand()
		all = selectBlockers(idle, func(b Blocker) bool { return 2*b.Demand() >= longest })
	}
	slices.SortFunc(all, func(x, y Blocker) int {
		return cmp.Or(cmp.Compare(x.InactiveSince, y.InactiveSince), cmp.Compare(x.SPID, y.SPID))
	})
	return all
}

// allWaitForOwnLimits reports whether every client that waits for a connection, if any, is at its tenant's or user's
// limit. The pool may then be nearly empty, and one blocked request may be the only one that runs.
func (r *Report) allWaitForOwnLimits() bool { return r.AtOwnLimit >= r.Waiting }

// isStalledBy reports whether the blockers together block three quarters of the running requests. That needs every
// process's census, because a silent process may be running many requests.
func (r *Report) isStalledBy(blockers []Blocker) bool {
	blocked := map[SPID]bool{} // a request can be in several chains
	for _, b := range blockers {
		for _, spid := range b.blocked {
			blocked[spid] = true
		}
	}
	return !r.Partial && len(blocked) > 0 && 4*len(blocked) >= 3*r.Running
}

func selectBlockers(all []Blocker, keep func(Blocker) bool) []Blocker {
	return slices.DeleteFunc(slices.Clone(all), func(b Blocker) bool { return !keep(b) })
}
