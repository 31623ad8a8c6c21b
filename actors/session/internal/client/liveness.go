package client

import (
	"net"

	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/netio/liveness"
)

// A client whose machine has vanished must not keep a backend or a buffered result. It gets either only by
// a login or a request, so those list it with the node's watchdog.

// watchLink lists a client that has just sent a message. The caller must hold mu.
func (c *Conn) watchLink() {
	if _, ok := c.socket.(*net.TCPConn); ok {
		c.host.Links.Heard((*linkedConn)(c), &c.Wire.link)
	}
}

// linkedConn adapts a Conn to liveness.Client.
type linkedConn Conn

// CheckLink implements liveness.Client.
func (l *linkedConn) CheckLink(v *liveness.Visit) liveness.Verdict {
	c := (*Conn)(l)
	need := c.linkNeed()
	c.mu.Lock()
	defer c.mu.Unlock()
	return v.Check(&c.Wire.link, c.socket, need)
}

func (c *Conn) linkNeed() liveness.Need {
	c.mu.Lock()
	idle := c.phase == phase.Idle
	holds := !c.traits.LeasesPerRequest || c.Usage.Attached()
	c.mu.Unlock()
	switch {
	case c.Closed():
		return liveness.NotNeeded
	case !idle || c.Lane().Busy(): // in this order, because a MARS branch starts only during a request
		return liveness.Ongoing
	case holds:
		return liveness.UntilDelivered
	}
	return liveness.NotNeeded
}

// Vanished implements liveness.Client.
func (l *linkedConn) Vanished() {
	c := (*Conn)(l)
	defer c.recoverPanic()
	liveness.Discard(c.socket)
	c.Interrupt(ClientLost(liveness.ErrVanished))
}
