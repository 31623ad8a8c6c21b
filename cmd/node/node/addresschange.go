package node

import (
	"context"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/sleep"
)

const (
	// A bucket's new host name is looked up for at most hostLookupTimeout, and again after hostLookupRetry.
	hostLookupTimeout = 5 * time.Second
	hostLookupRetry   = time.Second
)

// noteNewAddresses stops new work on the servers that a bucket no longer has, from the next publishRouting on. Clients
// with a connection to such a server wait until the new one answers, so that a mistyped address disconnects nobody.
func (n *Node) noteNewAddresses(rb *runningBucket) {
	change := rb.Places.Change(rb.target, time.Now())
	if n.life.Phase().Retired() { // otherwise the reload schedules this test
		n.changedServers.Schedule(map[string]bool{rb.ID: true})
	}
	n.background.Go(func() {
		if n.resolveHosts(change) {
			n.sessions.RecheckClients()
			n.awaitNewServer(change, rb.Governor.Done())
			n.sessions.RecheckClients()
		}
	})
}

// resolveHosts returns false if the node stops first.
func (n *Node) resolveHosts(change *backend.AddressChange) bool {
	for {
		ctx, cancel := context.WithTimeout(n.runCtx, hostLookupTimeout)
		done := change.Resolve(ctx)
		cancel()
		if done {
			return true
		}
		if !sleep.For(n.runCtx, hostLookupRetry) {
			return false
		}
	}
}

// awaitNewServer waits for a handshake at a new address. If the former server's clients hold every slot, none is possible
// until one of them leaves, or an operator confirms that the server differs.
func (n *Node) awaitNewServer(change *backend.AddressChange, removed <-chan struct{}) {
	select {
	case <-n.runCtx.Done():
	case <-removed:
	case <-change.Settled():
	}
}
