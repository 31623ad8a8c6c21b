package node

import (
	"context"
	"time"

	"sluice.internal/sluice.git/actors/backend"
)

// A bucket's new host name is looked up for at most hostLookupTimeout, and again after hostLookupRetry.
const (
	hostLookupTimeout = 5 * time.Second
	hostLookupRetry   = time.Second
)

// noteNewAddresses stops new work on the servers that a bucket no longer has, from the next publishRouting on. Clients
// with a connection that may lead to such a server wait until the new host name is resolved.
func (n *Node) noteNewAddresses(t *backend.Target) {
	resolve := t.Places.Change(t, time.Now())
	if resolve == nil {
		return
	}
	n.background.Go(func() {
		for {
			ctx, cancel := context.WithTimeout(n.runCtx, hostLookupTimeout)
			done := resolve(ctx)
			cancel()
			if done {
				n.sessions.RecheckClients()
				return
			}
			select {
			case <-n.runCtx.Done():
				return
			case <-time.After(hostLookupRetry):
			}
		}
	})
}
