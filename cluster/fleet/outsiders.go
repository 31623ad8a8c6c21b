package fleet

import (
	"net"
	"slices"

	"sluice.internal/sluice.git/gossip"
)

// dropOutsiderProblems removes the problems that anyone with access to the fleet's ports can cause, for example with
// a health check or a port scan. This hides no fault of a member or seed, because this node also connects to members
// and seeds, and reports when that fails.
//
// Gossip with another key or cluster name comes from a Sluice node. That problem is kept if the sender is on a
// member's host, or if the ledger lists nodes that are not gossip members.
func dropOutsiderProblems(ofGossip, ofLinks []gossip.Problem, members []gossip.Member, ledgerHasNonMembers bool) []gossip.Problem {
	hosts := map[string]bool{}
	for _, m := range members {
		if host, _, err := net.SplitHostPort(m.Addr); err == nil {
			hosts[host] = true
		}
	}
	ofGossip = slices.DeleteFunc(ofGossip, func(p gossip.Problem) bool {
		return p.Unidentified() && (p.Kind == gossip.NotPeer || !hosts[p.Subject] && !ledgerHasNonMembers)
	})
	return append(ofGossip, slices.DeleteFunc(ofLinks, gossip.Problem.Unidentified)...)
}

// networkProblems returns the problems of gossip and of the peer connections, filtered by dropOutsiderProblems.
func (f *Fleet) networkProblems(ledgerHasNonMembers bool) []gossip.Problem {
	var (
		ofGossip, ofLinks []gossip.Problem
		members           []gossip.Member
	)
	if g := f.gossip.Load(); g != nil {
		ofGossip = g.Problems()
		members = g.Members()
	}
	if l := f.links.Load(); l != nil {
		ofLinks = l.Problems()
	}
	return dropOutsiderProblems(ofGossip, ofLinks, members, ledgerHasNonMembers)
}
