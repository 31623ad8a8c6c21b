package limits

import "slices"

// ReserveState describes the last slot of a node's reserve. A governor keeps that slot for a client process that
// holds a connection and needs another, because all other connections may wait for that process's lock.
type ReserveState int

// Nodes exchange these values.
const (
	ReserveNone    ReserveState = iota // the node has no such slot free, and needs none
	ReserveFree                        // the slot is unused, and counted in Need.Kept
	ReserveLacking                     // such a process is stalled, and the node keeps no slot for it
)

// urgency ranks the nodes that want a slot. It takes precedence over how long they have stalled.
type urgency int

const (
	ordinary    urgency = iota
	withoutSlot         // the node can serve nobody, and only a reserve is left to give
	deadlocked          // ReserveLacking: the slot may end the stall on all nodes
)

// urgencies returns a function that gives a node's urgency.
func (d division) urgencies() func(nodeNeed) urgency {
	onlyReserveLeft := d.sharedSlots() <= 0 && slices.ContainsFunc(d.nodes, func(p nodeNeed) bool { return p.Reserve == ReserveFree })
	return func(p nodeNeed) urgency {
		switch {
		case p.Reserve == ReserveLacking:
			return deadlocked
		case onlyReserveLeft && p.lacksAnySlot():
			return withoutSlot
		}
		return ordinary
	}
}

func (n Need) lacksAnySlot() bool { return n.Usable == 0 && n.Slots > 0 }

// lendsReserve reports whether this node must give up a slot that its governor would retain. That is so only if all
// slots are kept, and a peer is deadlocked or has no slot.
//
// One node with a free reserve lends it, so that the others keep theirs. The fleet's last one stays while its node
// has stalled, unless the peer is deadlocked. If no reserve is lent, the other nodes give up what they can.
func (d division) lendsReserve() bool {
	mine := d.nodes[0]
	if d.sharedSlots() > 0 || mine.Reserve == ReserveLacking {
		return false
	}
	var lender nodeNeed
	free, deadlock, slotless := 0, false, false
	for _, p := range d.nodes {
		deadlock = deadlock || p.Reserve == ReserveLacking
		slotless = slotless || p.lacksAnySlot()
		if p.Reserve != ReserveFree {
			continue
		}
		if free++; free == 1 || p.process < lender.process {
			lender = p
		}
	}
	switch {
	case !deadlock && !slotless:
		return false
	case free > 1, free == 1 && (deadlock || lender.Stalled == 0):
		return lender.process == mine.process
	}
	return mine.Reserve != ReserveFree
}

// reserveIsForAnother reports whether the node is lending its reserve, but not because of this peer.
func (n *Node) reserveIsForAnother(b *bucketState, peer Process) bool {
	need := n.needs[peer][b.name]
	return b.lendsReserve && b.use.Reserve == ReserveFree && need.Reserve != ReserveLacking && !need.lacksAnySlot()
}
