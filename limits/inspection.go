package limits

import (
	"slices"
	"time"
)

// A governor retains its inspection slot while one of its clients runs a request or awaits inspection. It lends that
// slot like any idle one at other times.

// inspectionLoanDelay is how long a node without a slot must have stalled before it gets a retained inspection slot.
// Nodes that do not need theirs have lent them by then.
const inspectionLoanDelay = 3 * time.Second

// lendsInspectionSlot reports whether this node must give up its retained inspection slot for a peer without any slot.
// Only one node does so. The fleet's last such slot stays, because no node could otherwise ask the server what blocks
// the requests. A node with a free reserve has one too.
func (d division) lendsInspectionSlot() bool {
	mine, peers := d.nodes[0], d.nodes[1:]
	starves := func(p nodeNeed) bool { return p.lacksAnySlot() && p.Stalled >= inspectionLoanDelay }
	lendsFirst := func(p nodeNeed) bool { return p.Reserve == InspectionRetained && p.process < mine.process }
	return slices.ContainsFunc(peers, starves) && slices.ContainsFunc(peers, nodeNeed.retainsSlot) && !slices.ContainsFunc(peers, lendsFirst)
}

// sharesLastSlot reports whether the nodes take turns with a single slot, while a peer can still ask the server what
// blocks the requests. This node must then serve requests with that slot, because it cannot expect a second one.
func (d division) sharesLastSlot() bool {
	return d.sharedSlots() <= 1 && slices.ContainsFunc(d.nodes[1:], nodeNeed.retainsSlot)
}
