package sandbox

import (
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"
)

// Link is the network between the server and its clients, which can be made slow while connections
// are open. The zero value adds no delay. Its methods may be called from any goroutine.
type Link struct{ shape atomic.Pointer[Shape] }

// Shape describes a link's latency and bandwidth.
type Shape struct {
	Delay  time.Duration // latency in each direction
	Jitter time.Duration // by how much the delay varies, up and down
	Rate   int           // bytes per second, per connection and direction; 0: unlimited
	// Streams means that data which follows other data in the same direction is already in transit, so that a long
	// message is delayed once and not for each packet.
	Streams bool
}

// Set changes the link from now on.
func (l *Link) Set(s Shape) { l.shape.Store(&s) }

// Late returns the transmission delay for n bytes.
func (l *Link) Late(n int) time.Duration {
	s := l.shape.Load()
	if s == nil {
		return 0
	}
	late := s.Delay
	if s.Jitter > 0 {
		late += time.Duration(rand.Int64N(2*int64(s.Jitter))) - s.Jitter
	}
	if s.Rate > 0 {
		late += time.Duration(n) * time.Second / time.Duration(s.Rate)
	}
	return max(late, 0)
}

// linkedConn is a connection over a Link. A close is not delayed: the server stops counting a
// connection as soon as its client closes it, even if data is still in transit.
type linkedConn struct {
	*net.TCPConn
	link *Link
	done <-chan struct{} // closed to interrupt all delays
	hang *hang
	last *atomic.Int32 // the direction of the last data
}

// The directions.
const toServer, toClient = 1, 2

func (c linkedConn) Read(b []byte) (int, error) {
	n, err := c.TCPConn.Read(b)
	if n > 0 {
		c.wait(n, toServer)
	}
	c.hang.wait(c.done)
	return n, err
}

func (c linkedConn) Write(b []byte) (int, error) {
	c.wait(len(b), toClient)
	c.hang.wait(c.done)
	return c.TCPConn.Write(b)
}

// wrapInLink puts a new connection on the link, if there is one.
func (s *Server) wrapInLink(c net.Conn) net.Conn {
	if t, ok := c.(*net.TCPConn); ok && s.opts.Link != nil {
		return linkedConn{t, s.opts.Link, s.ctx.Done(), &s.counter.hang, new(atomic.Int32)}
	}
	return c
}

func (c linkedConn) wait(n int, direction int32) {
	if s := c.link.shape.Load(); s != nil && s.Streams && c.last.Swap(direction) == direction {
		return
	}
	late := c.link.Late(n)
	if late <= 0 {
		return
	}
	t := time.NewTimer(late)
	defer t.Stop()
	select {
	case <-t.C:
	case <-c.done:
	}
}
