package testnet

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

const (
	firstPort = 40000
	backlog   = 4096 // connections that a listener has not accepted yet
)

// serverIP is the address of a listener that asks for a free port. It is a multicast address, to which TCP cannot connect. So
// a test that uses a real socket by mistake fails, instead of reaching another program's port.
var serverIP = netip.MustParseAddr("239.0.0.1")

// clientIP is the address from which connections come.
var clientIP = netip.MustParseAddr("127.0.0.1")

// network connects listeners and clients in memory.
type network struct {
	mu        sync.Mutex
	listeners map[netip.AddrPort]*listener
	nextPort  uint16
}

func newNetwork() *network {
	return &network{listeners: map[netip.AddrPort]*listener{}, nextPort: firstPort}
}

// freePort returns an unused port of ip. mu must be held.
func (n *network) freePort(ip netip.Addr) netip.AddrPort {
	n.nextPort++
	return netip.AddrPortFrom(ip, n.nextPort)
}

func (n *network) listen(_ context.Context, _, address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port() == 0 {
		at = n.freePort(serverIP)
	}
	if n.listeners[at] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: syscall.EADDRINUSE}
	}
	l := &listener{network: n, at: at, waiting: make(chan *conn, backlog)}
	n.listeners[at] = l
	return l, nil
}

func (n *network) dial(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[to]
	if l == nil || len(l.waiting) == backlog {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: syscall.ECONNREFUSED}
	}
	ours, theirs := newPair(n.freePort(clientIP), to)
	l.waiting <- theirs
	return ours, nil
}

type listener struct {
	network *network
	at      netip.AddrPort
	waiting chan *conn // closed by Close
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.waiting; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

// Close resets the connections that were not accepted.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.at] != l {
		return net.ErrClosed
	}
	delete(l.network.listeners, l.at)
	close(l.waiting)
	for c := range l.waiting {
		_ = c.SetLinger(0)
		_ = c.Close()
	}
	return nil
}
