// Package tlsrelay keeps the TLS connections of clients that another process serves, because crypto/tls
// cannot export a connection. The plaintext travels over a socket pair, whose other end is a Conn.
// See ../passing/DESIGN.md.
package tlsrelay

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/netio/liveness"
)

// closeGrace is how long a client may take to accept more of its last response after its session has ended.
const closeGrace = 2 * time.Second

// Relay forwards the traffic of any number of clients. A nil Relay has none.
type Relay struct {
	poller  *idle.Poller
	links   *liveness.Watchdog
	grace   time.Duration
	clients atomic.Int64
	running sync.WaitGroup // counts both directions of each client, whether parked or not
}

// New returns a Relay for clients whose sockets have the given keep-alive probes. Its owner must call Wait.
func New(keepAlive net.KeepAliveConfig) (*Relay, error) {
	poller, err := idle.NewPoller()
	if err != nil {
		return nil, err
	}
	return &Relay{poller: poller, links: liveness.NewWatchdog(keepAlive), grace: closeGrace}, nil
}

// Add forwards between tlsConn, which runs over socket, and inner, until either side closes. The Relay
// owns all three from then on.
func (r *Relay) Add(socket net.Conn, tlsConn *tls.Conn, inner *net.UnixConn) {
	p := &pipe{relay: r, socket: socket, tlsConn: tlsConn, inner: inner}
	p.requests.run = func() { p.forwardRequests(true) }
	p.responses.run = p.forwardResponses
	r.links.Prepare(socket)
	r.clients.Add(1)
	r.running.Add(2)
	go p.forwardRequests(false)
	if !p.responses.park(r.poller, inner) {
		go p.forwardResponses()
	}
}

// Clients returns the number of relayed clients. Each uses two file descriptors.
func (r *Relay) Clients() int {
	if r == nil {
		return 0
	}
	return int(r.clients.Load())
}

// Wait returns when the last client has ended. Add must not be called during or after it.
func (r *Relay) Wait() {
	if r != nil {
		r.running.Wait()
		r.poller.Close()
	}
}
