package fleet

import (
	"time"

	"sluice.internal/sluice.git/actors/backend"
)

// orphans follows the connections that the system closes for a dead process. They keep their slots
// for as long as those of a living process would (backend.Ending).
type orphans struct {
	since     time.Duration // when the death was noticed
	keepAlive time.Duration // after which a server drops a peer that it cannot reach
	dropAfter time.Duration // after which the system forgets an acknowledged close

	cutOff bool // packets have vanished
	hung   bool // the system has forgotten closes that a server had not answered
}

// dropMargin covers the time between the death and since, and between two looks at the sockets.
const dropMargin = 5 * time.Second

// pending reports whether a server may still have a connection, given a result of unended.
func (o *orphans) pending(all, unheard int, now time.Duration) bool {
	elapsed, acknowledged := now-o.since, all > unheard
	// A connection with unread data is reset, and nobody repeats that for a
	// server that has not got it. Where packets vanish there may be such ones.
	o.cutOff = o.cutOff || unheard > 0
	o.hung = o.hung || acknowledged && elapsed >= o.dropAfter-dropMargin
	return o.cutOff && elapsed < o.keepAlive || (acknowledged || o.hung) && elapsed < max(o.keepAlive, backend.MaxUnanswered)
}
