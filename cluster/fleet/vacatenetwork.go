package fleet

import (
	"context"
	"slices"

	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// Recipient is a process that can be asked to close connections.
type Recipient struct {
	Process limits.Process
	Sibling bool // another process of this node
	Failed  bool // gossip has marked the process as failed, but it may return
}

// VacateNetwork carries requests to close connections to the other processes.
type VacateNetwork struct{ fleet *Fleet }

// NewVacateNetwork returns the network of f.
func NewVacateNetwork(f *Fleet) *VacateNetwork { return &VacateNetwork{f} }

// members returns the gossiping processes of other nodes.
func (n *VacateNetwork) members() []gossip.Member {
	g := n.fleet.gossip.Load()
	if g == nil {
		return nil
	}
	all := roster{members: g.Members()}
	return slices.DeleteFunc(slices.Clone(all.members), func(m gossip.Member) bool {
		return m.Self || m.State == gossip.Left || all.replaced(m) || n.fleet.overlap.find(limits.Process(m.ID)) != nil
	})
}

// Recipients returns the processes that may hold connections.
func (n *VacateNetwork) Recipients() (all []Recipient) {
	for _, m := range n.members() {
		all = append(all, Recipient{Process: limits.Process(m.ID), Failed: m.State == gossip.Failed})
	}
	for _, p := range n.fleet.overlap.processes() {
		all = append(all, Recipient{Process: p, Sibling: true})
	}
	return all
}

// Call calls one of the Recipients.
func (n *VacateNetwork) Call(ctx context.Context, to limits.Process, topic string, payload []byte) ([]byte, error) {
	return n.fleet.call(ctx, to, topic, payload)
}

// Unreachable returns the nodes that may hold connections although gossip does not see them. It
// asks the ledger.
func (n *VacateNetwork) Unreachable(ctx context.Context) (nodes []string) {
	members := n.members()
	for _, r := range n.fleet.callees(ctx) {
		alive := func(m gossip.Member) bool { return m.Name == r.Node && m.State == gossip.Alive }
		if r.Node != n.fleet.self.Name() && r.Node != UnknownNodes && !slices.ContainsFunc(members, alive) {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}
