package gossip

import (
	"net"
	"sync"
	"time"
)

// idleCallTime is how long a connection is kept for another call. With the interval of
// Links.maintain, it stays within the peer's idleTimeout.
const idleCallTime = 5 * time.Second

// idleCalls keeps the connection of the last call to each peer. Nodes poll each other, and a TLS
// handshake for each poll would be most of the work of an idle fleet.
type idleCalls struct {
	mu     sync.Mutex
	byPeer map[string]idleCall // nil after close
}

type idleCall struct {
	conn  net.Conn
	since time.Time
}

// take removes and returns a peer's connection, or nil.
func (c *idleCalls) take(peer string) net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := c.byPeer[peer]
	delete(c.byPeer, peer)
	return idle.conn
}

// put keeps conn, or closes it if the peer has one already.
func (c *idleCalls) put(peer string, conn net.Conn) {
	c.mu.Lock()
	keep := c.byPeer != nil && c.byPeer[peer].conn == nil
	if keep {
		c.byPeer[peer] = idleCall{conn, time.Now()}
	}
	c.mu.Unlock()
	if !keep {
		conn.Close()
	}
}

// expire closes the connections that have been idle for idleCallTime.
func (c *idleCalls) expire(now time.Time) {
	var expired []net.Conn
	c.mu.Lock()
	for peer, idle := range c.byPeer {
		if now.Sub(idle.since) >= idleCallTime {
			expired = append(expired, idle.conn)
			delete(c.byPeer, peer)
		}
	}
	c.mu.Unlock()
	for _, conn := range expired {
		conn.Close()
	}
}

// close closes all connections, including those that are put later.
func (c *idleCalls) close() {
	c.mu.Lock()
	all := c.byPeer
	c.byPeer = nil
	c.mu.Unlock()
	for _, idle := range all {
		idle.conn.Close()
	}
}
