package fleet

import (
	"time"

	"sluice.internal/sluice.git/actors/backend"
)

// orphans tracks the connections that the kernel closes for a dead process. They keep their slots
// for as long as those of a running process would (backend.Ending).
type orphans struct {
	since     time.Duration // when the death was noticed
	keepAlive time.Duration // after which a server drops a peer that it cannot reach
	dropAfter time.Duration // after which the system forgets an acknowledged close

	cutOff bool // packets have been lost
	hung   bool // the system has forgotten closes that a server had not answered
}

// dropMargin covers the delay in noticing the death, and the interval between socket checks.
const dropMargin = 5 * time.Second

// pending reports whether a server may still have a connection, given a result of unended.
func (o *orphans) pending(all, unheard int, now time.Duration) bool {
	elapsed, acknowledged := now-o.since, all > unheard
	// A connection with unread data is closed with a reset, which is never retransmitted. If packets
	// are being lost, the server may still have such connections.
	o.cutOff = o.cutOff || unheard > 0
	o.hung = o.hung || acknowledged && elapsed >= o.dropAfter-dropMargin
	return o.cutOff && elapsed < o.keepAlive || (acknowledged || o.hung) && elapsed < max(o.keepAlive, backend.MaxUnanswered)
}
