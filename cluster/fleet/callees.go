package fleet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// listTimeout is how long a fleet call waits for the ledger to list the nodes. It is short, because no
// node is called in the meantime. After a timeout, the cached list is used.
const listTimeout = time.Second

// roster is a node's view of the fleet's processes.
type roster struct {
	self     limits.Process
	siblings []limits.Process // this node's other processes
	members  []gossip.Member
	sessions []limits.Session
	// The sessions field is known to be complete if either flag is set. current: the list was just
	// read from the ledger. joined: this node has joined the ledger, so even its cached list can be
	// trusted. The ledger grants a new session no slots until every other session has listed it.
	current, joined bool
}

// callees lists the processes that a fleet call must reach, according to the ledger and gossip. Each
// is returned as a Result without a reply. Err is already set if the process cannot be called.
func (f *Fleet) callees(ctx context.Context) []Result {
	if f.standalone {
		return roster{self: f.self, siblings: f.overlap.linked(), current: true}.callees()
	}
	v := f.slots.View()
	r := roster{self: f.self, siblings: f.overlap.linked(), sessions: v.Sessions, joined: v.Phase == "inside" && len(v.Sessions) > 0}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	if reply, err := f.ledger.Do(ctx, limits.List{Brief: true}); err == nil && reply.Status == limits.OK && v.Ledger == "open" {
		r.sessions, r.current = append(slices.Collect(maps.Keys(reply.Sessions)), reply.Missing...), true
	}
	r.members = f.members()
	return r.callees()
}

func (r roster) callees() []Result {
	all := map[limits.Process]error{}
	unseen := fmt.Errorf("%w: it may still hold slots, but gossip does not see it", ErrUnreachable)
	for _, s := range r.sessions {
		all[s.Process()] = unseen
	}
	for _, m := range r.members {
		p := limits.Process(m.ID)
		_, listed := all[p]
		switch {
		case m.State == gossip.Left:
		case !listed && r.current && (m.State == gossip.Failed || r.replaced(m)):
			// Skip this process: gossip says that it is gone, and the ledger has just confirmed that.
			// A cached list would not be proof, because a process can borrow slots while the ledger is
			// unreachable.
		default:
			all[p] = nil
		}
	}
	all[r.self] = nil
	for _, p := range r.siblings {
		all[p] = nil
	}
	var results []Result
	for p, err := range all {
		result := Result{Node: p.Name(), Process: p, Self: p == r.self, Err: err}
		if via := r.portOwner(p); via != "" && result.Node != r.self.Name() {
			result.via, result.Err = via, nil
		}
		results = append(results, result)
	}
	slices.SortFunc(results, compareResults)
	if !r.current && !r.joined {
		results = append(results, Result{Node: UnknownNodes, Err: ErrNodesUnknown})
	}
	return results
}

// portOwner returns the process through which p must be called. After an upgrade a node has several
// processes, and only one owns the peer ports. The result is "" if p owns them itself, or if no live
// process can forward the call.
func (r roster) portOwner(p limits.Process) limits.Process {
	for _, m := range r.members {
		if m.Name == p.Name() && m.State == gossip.Alive && !r.replaced(m) {
			if m.ID == string(p) {
				break
			}
			return limits.Process(m.ID)
		}
	}
	return ""
}

// replaced reports whether m's node has restarted, that is, whether a newer member has the same name
// and address. Gossip may still list m as alive, because it takes seconds to notice that a process has
// ended.
func (r roster) replaced(m gossip.Member) bool {
	return slices.ContainsFunc(r.members, func(o gossip.Member) bool {
		return o.ID != m.ID && o.Name == m.Name && o.Addr == m.Addr && (o.Self || o.Joined.After(m.Joined))
	})
}

// Peers returns the processes of other nodes, including those that gossip has
// recently marked as failed. siblings are this node's other processes.
func (f *Fleet) Peers() (others, siblings []limits.Process) {
	siblings = f.overlap.processes()
	g := f.gossip.Load()
	if g == nil {
		return nil, siblings
	}
	for _, m := range g.Members() {
		if m.Name != f.self.Name() && m.State != gossip.Left {
			others = append(others, limits.Process(m.ID))
		}
	}
	return others, siblings
}
