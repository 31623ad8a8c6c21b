package upgrade

import (
	"time"

	"sluice.internal/sluice.git/actors/session/resident"
)

// eviction is the plan to close all connections to former servers by a deadline.
type eviction struct {
	from     resident.FormerServers
	deadline time.Time
}

// mustDrain reports whether a client must be drained now. A client in transaction pooling is left alone until the
// last review before the deadline, because it can stay connected if it releases the server connection in time.
func (e eviction) mustDrain(c resident.Client, now time.Time) bool {
	return c.OnFormerServer && e.from.MayHave(c.Login.Bucket, c.Leased) && (!c.Pooled || e.deadline.Sub(now) < reviewInterval)
}
