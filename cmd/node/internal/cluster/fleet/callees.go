package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// listTimeout bounds the wait for the ledger's list of nodes. It is short because it delays the
// call itself, and the last known list can take its place.
const listTimeout = time.Second

// roster is a node's view of the fleet's processes.
type roster struct {
	self     limits.Process
	sibling  limits.Process // this node's other process during an upgrade, or ""
	members  []gossip.Member
	sessions []limits.Session
	// current means that the list of sessions was just read from the ledger, and is not this node's cached
	// copy. joined means that this node has joined the ledger. Its cached copy is then complete, because no
	// session is granted slots before all other sessions have listed it.
	current, joined bool
}

// callees returns a result for each node, with an error for those that cannot be called.
func (f *Fleet) callees(ctx context.Context) []Result {
	if f.standalone {
		return roster{self: f.self, sibling: f.siblingProcess(), current: true}.callees()
	}
	v := f.slots.View()
	r := roster{self: f.self, sibling: f.siblingProcess(), sessions: v.Sessions, joined: v.Phase == "inside" && len(v.Sessions) > 0}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	if reply, err := f.ledger.Do(ctx, limits.List{}); err == nil && reply.Status == limits.OK && v.Ledger == "open" {
		r.sessions, r.current = append(slices.Collect(maps.Keys(reply.Sessions)), reply.Missing...), true
	}
	if g := f.gossip.Load(); g != nil {
		r.members = g.Members()
	}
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
			// Skip a failed or replaced process only if the list is current, because the process could
			// borrow slots while the ledger is unreachable.
		case slices.Contains(strings.Fields(m.Info.Settings), callFeature):
			all[p] = nil
		default:
			all[p] = fmt.Errorf("%w (%s)", ErrOlderVersion, m.Info.Version)
		}
	}
	all[r.self] = nil
	if r.sibling != "" {
		all[r.sibling] = nil
	}
	var results []Result
	for p, err := range all {
		result := Result{Node: p.Name(), Process: p, Self: p == r.self, Err: err}
		if via := r.portOwner(p); via != "" && result.Node != r.self.Name() && (err == nil || errors.Is(err, unseen)) {
			result.via, result.Err = via, nil
		}
		results = append(results, result)
	}
	slices.SortFunc(results, func(a, b Result) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Process, b.Process)) })
	if !r.current && !r.joined {
		results = append(results, Result{Node: UnknownNodes, Err: ErrNodesUnknown})
	}
	return results
}

// portOwner returns the process that owns the peer ports of p's node, or "" if that is p. During
// an upgrade only one of a node's two processes owns them.
func (r roster) portOwner(p limits.Process) limits.Process {
	for _, m := range r.members {
		if m.Name == p.Name() && m.State == gossip.Alive && !r.replaced(m) {
			if m.ID == string(p) || !slices.Contains(strings.Fields(m.Info.Settings), callFeature) {
				break
			}
			return limits.Process(m.ID)
		}
	}
	return ""
}

// replaced reports whether a process that joined later has m's name and address.
// Gossip takes seconds to notice the end of a process, and a restart may be quicker.
func (r roster) replaced(m gossip.Member) bool {
	return slices.ContainsFunc(r.members, func(o gossip.Member) bool {
		return o.ID != m.ID && o.Name == m.Name && o.Addr == m.Addr && (o.Self || o.Joined.After(m.Joined))
	})
}

// Peers returns the processes of other nodes that support calls, including those that gossip has
// recently marked as failed. sibling is this node's other process during an upgrade, or "".
func (f *Fleet) Peers() (others []limits.Process, sibling limits.Process) {
	sibling = f.siblingProcess()
	g := f.gossip.Load()
	if g == nil {
		return nil, sibling
	}
	for _, m := range g.Members() {
		if m.Name != f.self.Name() && m.State != gossip.Left && slices.Contains(strings.Fields(m.Info.Settings), callFeature) {
			others = append(others, limits.Process(m.ID))
		}
	}
	return others, sibling
}
