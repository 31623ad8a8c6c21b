package gossip

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// endpoint is the part of a memberlist.NodeAwareTransport that uses its own port.
type endpoint interface {
	FinalAdvertiseAddr(ip string, port int) (net.IP, int, error)
	WriteToAddress(b []byte, a memberlist.Address) (time.Time, error)
	PacketCh() <-chan *memberlist.Packet
	StreamCh() <-chan net.Conn
	Shutdown() error
}

// transport implements memberlist.NodeAwareTransport. It counts sent packets, and aborts dials and
// dialed connections on shutdown.
type transport struct {
	endpoint
	ctx    context.Context
	cancel context.CancelFunc
	// addr is the result of the last FinalAdvertiseAddr.
	addr atomic.Pointer[net.TCPAddr]

	packets, bytes atomic.Uint64
}

// contextDialer is a transport with cancelable dials, such as the in-memory one.
type contextDialer interface {
	DialContext(ctx context.Context, addr string) (net.Conn, error)
}

func wrapTransport(inner endpoint) *transport {
	t := &transport{endpoint: inner}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

func (t *transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	a, p, err := t.endpoint.FinalAdvertiseAddr(ip, port)
	if err == nil {
		t.addr.Store(&net.TCPAddr{IP: a, Port: p})
	}
	return a, p, err
}

func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	t.packets.Add(1)
	t.bytes.Add(uint64(len(b)))
	return t.endpoint.WriteToAddress(b, a)
}

func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	var (
		conn net.Conn
		err  error
	)
	if d, ok := t.endpoint.(contextDialer); ok {
		conn, err = d.DialContext(ctx, addr)
	} else {
		conn, err = (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	}
	if err != nil {
		return nil, err
	}
	return &dialedConn{conn, context.AfterFunc(t.ctx, func() { conn.Close() })}, nil
}

// dialedConn is a connection that is closed when the transport is shut down.
type dialedConn struct {
	net.Conn
	stop func() bool
}

func (d *dialedConn) Close() error {
	d.stop()
	return d.Conn.Close()
}

func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

func (t *transport) Shutdown() error {
	t.cancel()
	return t.endpoint.Shutdown()
}
