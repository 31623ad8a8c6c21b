package fleet

import (
	"context"
	"slices"
	"strings"
	"time"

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
type VacateNetwork struct {
	fleet *Fleet
	// gossiped is a semaphore that limits the gossiped requests in progress to what the gossip value holds. Otherwise
	// a later request could displace an earlier one, which older nodes would then acknowledge without having seen it.
	gossiped chan struct{}
}

// NewVacateNetwork returns the network of f. Call it once, before Start.
func NewVacateNetwork(f *Fleet) *VacateNetwork {
	f.vacating.local.Calls = true
	return &VacateNetwork{f, make(chan struct{}, maxVacateRequests)}
}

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

// Recipients returns the processes that may accept vacate requests as calls.
func (n *VacateNetwork) Recipients() (all []Recipient) {
	for _, m := range n.members() {
		p := limits.Process(m.ID)
		if uses, known := n.fleet.vacating.usesCalls(p); uses || !known && slices.Contains(strings.Fields(m.Info.Settings), callFeature) {
			all = append(all, Recipient{Process: p, Failed: m.State == gossip.Failed})
		}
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

// AskOlderSibling sends a vacate request to this node's other processes, in the form that versions before 0.8.0 accept.
func (n *VacateNetwork) AskOlderSibling(v Vacancy) { n.fleet.vacateSiblings(v) }

// AskOlderNodes gossips a vacate request, unless all nodes accept such requests as calls. It waits for a bounded
// time, and returns the older nodes that have not acknowledged the request.
func (n *VacateNetwork) AskOlderNodes(ctx context.Context, v Vacancy) (late []string) {
	f := n.fleet
	if !slices.ContainsFunc(n.members(), func(m gossip.Member) bool {
		uses, _ := f.vacating.usesCalls(limits.Process(m.ID))
		return !uses
	}) {
		return nil
	}
	select {
	case n.gossiped <- struct{}{}:
		defer func() { <-n.gossiped }()
	case <-time.After(2 * vacateTimeout): // displace an earlier request rather than wait forever
	case <-ctx.Done():
	}
	ctx, cancel := context.WithTimeout(ctx, vacateTimeout)
	defer cancel()
	alive, number := f.livePeers(), f.vacating.add(v, time.Now())
	f.publishVacateRequests()
	for ctx.Err() == nil {
		more, changed := f.vacating.pending(f.self, alive, number)
		if !more {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	for i, p := range alive {
		if more, _ := f.vacating.pending(f.self, alive[i:i+1], number); more {
			late = append(late, p.Name())
		}
	}
	return late
}
