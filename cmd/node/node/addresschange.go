package node

import (
	"context"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/backend"
)

const (
	// A bucket's new host name is looked up for at most hostLookupTimeout, and again after hostLookupRetry.
	hostLookupTimeout = 5 * time.Second
	hostLookupRetry   = time.Second
	// untestedAfter is how long a new server may neither answer nor fail. The former server's clients then
	// probably hold every slot, so that no test is possible until they leave.
	untestedAfter = 5 * time.Second
	newServerPoll = 20 * time.Millisecond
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
			n.awaitNewServer(change, &rb.metrics.Governor.Gauges, rb.Governor.Done())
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
		select {
		case <-n.runCtx.Done():
			return false
		case <-time.After(hostLookupRetry):
		}
	}
}

func (n *Node) awaitNewServer(change *backend.AddressChange, g *bucket.Gauges, removed <-chan struct{}) {
	for since := time.Now(); change.AwaitsAnswer(); {
		if g.Failure.Load() != nil || g.Paused.Load() == 1 {
			since = time.Now()
		} else if time.Since(since) >= untestedAfter {
			change.AssumeAnswer()
		}
		select {
		case <-n.runCtx.Done():
			return
		case <-removed:
			return
		case <-time.After(newServerPoll):
		}
	}
}
