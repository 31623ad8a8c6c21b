package fleet

import (
	"time"

	"sluice.internal/sluice.git/backend"
)

// orphans decides how long a dead process's slots must stay reserved. The kernel closes the process's
// sockets, but a server may still have the connections open. The time limits are the same as for
// connections that a running process closes; see backend.Ending.
type orphans struct {
	since     time.Duration // when the process's exit was noticed
	keepAlive time.Duration // time after which a server drops an unreachable peer
	dropAfter time.Duration // time after which the kernel drops a socket whose FIN was acknowledged

	packetsLost bool // a close was retransmitted, so the network is losing packets
	hung        bool // the kernel has dropped sockets that a server had not closed on its side
}

// dropMargin covers the delay in noticing the process's exit, and the interval between socket checks.
const dropMargin = 5 * time.Second

// pending takes the latest socket counts from unended, and reports whether a server may still have one
// of the dead process's connections. It remembers signs of packet loss or of a hung server, so it can
// keep returning true after the sockets are gone.
func (o *orphans) pending(all, unheard int, now time.Duration) bool {
	elapsed, acknowledged := now-o.since, all > unheard
	// A connection with unread data is closed with a reset, which is never retransmitted. If packets
	// are being lost, the server may still have such connections.
	o.packetsLost = o.packetsLost || unheard > 0
	o.hung = o.hung || acknowledged && elapsed >= o.dropAfter-dropMargin
	return o.packetsLost && elapsed < o.keepAlive || (acknowledged || o.hung) && elapsed < max(o.keepAlive, backend.MaxUnanswered)
}
