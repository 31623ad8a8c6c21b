package node

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/availability"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/limits"
)

// condition reports whether the node can serve.
func (n *Node) condition() status.Condition {
	switch phase := n.life.Phase(); {
	case phase.Ending():
		return status.Draining
	case !n.fleet.Serving(), n.pauses.NotReadyReason() != "", n.isolation.Reason() != "", phase == lifecycle.Serving && !n.port.isOpen():
		return status.Outside
	}
	return status.OK
}

// notReadyReason returns why the node is not ready for clients, "" if it is.
func (n *Node) notReadyReason() string {
	why := n.cannotServeReason()
	switch {
	case why != "":
	case n.life.Phase().Leaving():
		why = reasonDraining
	case !n.port.isOpen():
		why = "the client port is about to open"
	}
	return why
}

// cannotServeReason returns why the node cannot serve any client, "" if it can.
func (n *Node) cannotServeReason() string {
	switch phase := n.life.Phase(); {
	case phase.Drains():
		return reasonDraining
	case phase == lifecycle.Starting:
		return "starting"
	case !n.fleet.Serving():
		return whyNotInFleet(n.fleet.View(), n.ledgerRecoveryTime)
	}
	return cmp.Or(n.pauses.NotReadyReason(), n.isolation.Reason())
}

// firstStartTime returns how long the ledger of a new fleet may take to recover.
func firstStartTime(cfg *configs.Config) time.Duration {
	return max(cfg.Limits.HoldTime, cfg.Pool.ServerKeepAlive) + cfg.Limits.FailoverLag
}

// whyNotInFleet explains why a node is not part of its fleet. firstStart is how long the ledger of
// a new fleet may take to recover.
func whyNotInFleet(v limits.View, firstStart time.Duration) string {
	ledger := v.Ledger
	switch {
	case ledger == "open" && v.Phase == "outside" && len(v.Conflicts) > 0:
		return "not part of the fleet: " + strings.Join(v.Conflicts, "; ")
	case ledger == "open":
		return "not part of the fleet yet: waiting for the ledger to grant slots"
	case ledger == "recovering":
		ledger += fmt.Sprintf(" (up to %s at a fleet's first start)", firstStart)
	}
	return "not part of the fleet: the ledger is " + ledger
}

// watchAvailability creates the components that detect when this node reaches no server although a peer does,
// that test changed servers, and that let its clients reconnect to other nodes while it cannot serve.
func watchAvailability(n *Node) {
	ready := func() bool { return n.notReadyReason() == "" }
	buckets := func() (all []availability.Bucket) {
		for _, b := range n.bucketList() {
			all = append(all, availability.Bucket{ID: b.ID, Governor: b.Governor, Gauges: &b.metrics.Governor.Gauges})
		}
		return all
	}
	n.isolation = availability.NewIsolation(n.fleet, buckets, ready, n.log.Logger)
	n.changedServers = availability.NewChangedServers(buckets)
	n.release = availability.NewRelease(n.fleet, n.sessions, ready, func() *refusal.Error { return outageError(n) })
	n.sessions.Releasing = n.release.Refusal
}

// outageError returns the error for the clients of a node that cannot serve. It is nil while the
// client port is open, because the outage may be brief and a client could return to this node.
func outageError(n *Node) *refusal.Error {
	if n.port.isOpen() {
		return nil
	}
	if !n.fleet.Serving() {
		return &refusal.Error{Cause: refusal.SlotLost}
	}
	if why := cmp.Or(n.pauses.NotReadyReason(), n.isolation.Reason()); why != "" {
		return &refusal.Error{Cause: refusal.NodeUnavailable, Detail: why}
	}
	return nil
}
