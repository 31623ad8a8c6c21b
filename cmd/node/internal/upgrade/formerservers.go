package upgrade

import (
	"time"

	"sluice.internal/sluice.git/internal/resident"
)

// FormerServers has the buckets that still have connections to a former address, each with the time when its
// address changed. A reload leaves such connections to their clients, but an upgrade must end them.
type FormerServers map[string]time.Time

// mayBeUsedBy reports whether a client may hold a connection to its bucket's former address.
func (s FormerServers) mayBeUsedBy(c resident.Client) bool {
	return !c.Leased.IsZero() && c.Leased.Before(s[c.Login.Bucket])
}

// eviction is the plan to close all connections to former servers by a deadline.
type eviction struct {
	from     FormerServers
	deadline time.Time
}

// mustDrain reports whether a client must be drained now. A client in transaction pooling is left alone until the
// last review before the deadline, because it can stay connected if it releases the server connection in time.
func (e eviction) mustDrain(c resident.Client, now time.Time) bool {
	return e.from.mayBeUsedBy(c) && (!c.Pooled || e.deadline.Sub(now) < reviewInterval)
}
