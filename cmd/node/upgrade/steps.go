package upgrade

import (
	"context"
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/routing"
)

// The steps of an upgrade, in order. The old process initiates every step except the last. A previous process from an
// earlier upgrade takes part only in stepAttached, stepLeft and stepStopping.
const (
	stepPrepare  = "prepare"  // start and join the ledger, but accept nothing; carries an offer
	stepAttached = "attached" // a process of an earlier upgrade is ready for the new one's calls
	stepActivate = "activate" // accept clients; carries the runtimeState
	stepPeers    = "peers"    // open the ports for other nodes; carries gossip addresses
	stepLeft     = "left"     // the old process has ended; reports whether servers confirmed all its disconnects
	stepStopping = "stopping" // the new process shuts down gracefully
)

const (
	// StartTimeout bounds how long a new process may take to become ready.
	StartTimeout = time.Minute
	// stepTimeout bounds the other steps.
	stepTimeout = 5 * time.Second
)

// callAwaitSlots asks the old process to wait until the earlier processes have ended, and their slots are released.
const callAwaitSlots = "settled.v1"

type offer struct {
	Fleet   fleet.Offer     `json:"fleet"`
	Layout  Layout          `json:"layout"`
	LastID  actor.ID        `json:"last_id"`
	State   runtimeState    `json:"state"`
	Routing routing.History `json:"routing,omitzero"`
	// Programs has the pid and version of each process of Fleet.Earlier, and then those of the old process.
	Programs []processInfo `json:"programs,omitempty"`
}

func requestStep(l *handover.Link, name string, request any) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), stepTimeout, fmt.Errorf("no response within %v", stepTimeout))
	defer cancel()
	return l.Step(ctx, name, request)
}
