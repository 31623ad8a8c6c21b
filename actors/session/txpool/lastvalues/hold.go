package lastvalues

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/statement"
)

// After a request, its backend may be kept for a moment (the identity hold), in case the next request
// reads a value such as @@IDENTITY. Outside a transaction or pin, Serves alone decides whether that
// request may use the backend without asking the bucket.

// serverHoldFactor lengthens the identity hold when the client is expected to read a value that
// must stay on the server; see NeedsServer. With this factor, the default hold outlasts an
// intercontinental round trip.
const serverHoldFactor = 25

// maxQueueSkips is how many requests an identity hold can serve ahead of waiting clients, before its
// client must queue again.
const maxQueueSkips = 4

// HoldTime returns the duration of the identity hold, given pool.identity_hold.
func (c *Client) HoldTime(configured time.Duration) time.Duration {
	if c.NeedsServer() {
		return configured * serverHoldFactor
	}
	return configured
}

// Acquired records that the bucket has given the client a backend.
func (c *Client) Acquired() { c.queueSkips = 0 }

// Serves decides whether a request that arrives during an identity hold may use the held backend.
// If not, the caller must end the hold and ask the bucket for a backend. The answer depends on the
// bucket's claim:
//
//   - Nobody needs the backend: any request may use it.
//   - The bucket is about to close the backend: no request may.
//   - Other clients are waiting: one request that reads an earlier value may skip the queue. Up to
//     maxQueueSkips requests may skip it if they would otherwise lose a value.
//
// Serves counts each skip, and records a refusal as an early end of the hold.
func (c *Client) Serves(b *Backend, r *Request, claim bucket.Claim) bool {
	if claim == bucket.Unclaimed {
		return true
	}
	firstRead := c.queueSkips == 0 && r.needs() != 0
	if claim == bucket.Wanted && (firstRead || c.queueSkips < maxQueueSkips && c.wouldLose(b, r)) {
		c.queueSkips++
		return true
	}
	c.holdEndedEarly = true
	return false
}

// wouldLose reports whether a request may read a value that it can get only on this backend.
func (c *Client) wouldLose(b *Backend, r *Request) bool {
	reads, saves := r.needs(), c.ShouldSave(b)
	switch {
	case r.Blind || !r.Settings.Executes():
		return false
	case r.Unknown:
		reads = statement.NeedsEarlier
	case r.Effects&statement.MayNeedIdentity != 0:
		reads |= needsIdentities
	}
	if reads&needsIdentities != 0 && c.lasting != nil && r.Fragile {
		return true
	}
	return c.isCurrent(b) && (reads&statement.NeedsError != 0 && c.last.hasError() ||
		reads&statement.NeedsRowCount != 0 && c.last.rows == 0 && (!saves || c.last.tooManyRows))
}
