package tlsrelay

import (
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Process identifies a process that runs a Relay.
type Process struct {
	PID     int    `json:"pid"`
	Version string `json:"version"`
}

// ConnCounts counts the open Conns of this process by their relay's process, so that those processes can be listed
// without calling them. The zero value is ready for use.
type ConnCounts struct {
	mu   sync.Mutex
	open map[Process]int
}

// Conn returns the connection of a client whose relay runs in the given process.
func (c *ConnCounts) Conn(inner *net.UnixConn, relay Process) *Conn {
	c.add(relay, 1)
	return &Conn{UnixConn: inner, Relay: relay, counts: c}
}

// Clients returns the number of open Conns of each relay.
func (c *ConnCounts) Clients() map[Process]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.open)
}

func (c *ConnCounts) add(relay Process, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = map[Process]int{}
	}
	c.open[relay] += n
	if c.open[relay] == 0 {
		delete(c.open, relay)
	}
}

// Conn is the serving process's connection to a relayed client.
type Conn struct {
	*net.UnixConn
	Relay Process

	counts *ConnCounts
	closed atomic.Bool
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	if !c.closed.Swap(true) {
		c.counts.add(c.Relay, -1)
	}
	return c.UnixConn.Close()
}

// resetWriteTimeout limits the wait for room in the socket's buffer, which is empty for an idle client.
const resetWriteTimeout = time.Second

// SetLinger with 0 seconds ends the client's connection with a TCP reset, as it would for a net.TCPConn.
// It must be called between two responses, and be followed by Close.
func (c *Conn) SetLinger(seconds int) error {
	if seconds != 0 {
		return nil
	}
	_ = c.SetWriteDeadline(time.Now().Add(resetWriteTimeout)) // if the socket is closed, the Write below reports it
	_, err := c.Write([]byte{resetMark})
	return err
}
