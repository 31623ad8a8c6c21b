package node

import (
	"time"

	"sluice.internal/sluice.git/internal/resident"
)

// formerServers has the buckets that still have connections to a former address, each with the time when its
// address changed. A reload leaves such connections to their clients, but an upgrade must end them.
type formerServers map[string]time.Time

func (n *Node) formerServers() formerServers {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := formerServers{}
	for id, b := range n.buckets {
		if !b.addressChangedAt.IsZero() && b.metrics.Governor.Gauges.Census.Load().Elsewhere(b.target.Address, time.Now()) > 0 {
			all[id] = b.addressChangedAt
		}
	}
	return all
}

// mayBeUsedBy reports whether a client may hold a connection to its bucket's former address.
func (s formerServers) mayBeUsedBy(c resident.Client) bool {
	return !c.Leased.IsZero() && c.Leased.Before(s[c.Login.Bucket])
}

// eviction is the plan to close all connections to former servers by a deadline.
type eviction struct {
	from     formerServers
	deadline time.Time
}

// mustDrain reports whether a client must be drained now. A client in transaction pooling is left alone until the
// last review before the deadline, because it can stay connected if it releases the server connection in time.
func (e eviction) mustDrain(c resident.Client, now time.Time) bool {
	return e.from.mayBeUsedBy(c) && (!c.Pooled || e.deadline.Sub(now) < reviewInterval)
}
