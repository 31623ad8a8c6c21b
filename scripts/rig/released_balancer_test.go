package rig

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

// maxDrainingAge is the age, counted from the dial, up to which a connection sends new requests to a
// removed node. A draining node keeps a connection for at least a second after accepting it. Later, a
// request can cross the disconnect. The pool's lifetime does not prevent that, because it excludes
// the time that a login is queued.
const maxDrainingAge = 500 * time.Millisecond

var errConnectionRetired = errors.New("the connection's node is out of rotation")

// simulatedBalancer sends each connection to its home node, or to the next node that is in rotation.
type simulatedBalancer struct {
	mu      sync.Mutex
	targets []balancerTarget
}

type balancerTarget struct {
	address string
	removed bool
	pending int // connections that were sent to the node, and that it has not answered yet
}

func (b *simulatedBalancer) setRemoved(i int, removed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.targets[i].removed = removed
}

func (b *simulatedBalancer) target(i int) balancerTarget {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.targets[i]
}

// deregister takes a node out of rotation, and reports whether it has accepted all of its connections
// in time. In production, shutdown_delay provides this wait. Without it, the kernel resets the
// connections in the accept queue when the node closes its port.
func (b *simulatedBalancer) deregister(ctx context.Context, i int) bool {
	b.setRemoved(i, true)
	return Eventually(ctx, rebalanceTimeout, func() bool { return b.target(i).pending == 0 })
}

// choose picks a node for a connection, which is pending until done is first called.
func (b *simulatedBalancer) choose(home int) (node int, done func(), err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.targets {
		i = (home + i) % len(b.targets)
		if b.targets[i].removed {
			continue
		}
		b.targets[i].pending++
		return i, sync.OnceFunc(func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.targets[i].pending--
		}), nil
	}
	return 0, nil, errors.New("no node is in rotation")
}

func (b *simulatedBalancer) dial(ctx context.Context, home int) (net.Conn, error) {
	node, done, err := b.choose(home)
	if err != nil {
		return nil, err
	}
	start := time.Now()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", b.target(node).address)
	if err != nil {
		done()
		return nil, err
	}
	retired := func() bool { return b.target(node).removed && time.Since(start) > maxDrainingAge }
	return balancedConn{Conn: conn, done: done, retired: retired}, nil
}

// balancedConn is an unencrypted client connection of a simulatedBalancer.
type balancedConn struct {
	net.Conn
	done    func() // called after a read or a close
	retired func() bool
}

func (c balancedConn) Read(p []byte) (int, error) {
	defer c.done()
	return c.Conn.Read(p)
}

// Write sends one packet. If it refuses a request, the driver sends it on another connection.
func (c balancedConn) Write(packet []byte) (int, error) {
	if tds.PacketType(packet[0]).IsRequest() && c.retired() {
		return 0, errConnectionRetired
	}
	return c.Conn.Write(packet)
}

func (c balancedConn) Close() error {
	defer c.done()
	return c.Conn.Close()
}

// Deregistration waits for connections in the accept queue, but leaves open ones to the node's drain.
func TestDeregistrationWaitsForTheAcceptQueue(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(err)
	defer listener.Close()
	b := simulatedBalancer{targets: []balancerTarget{{address: listener.Addr().String()}}}
	client, err := b.dial(t.Context(), 0)
	must(err)
	defer client.Close()

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if b.deregister(canceled, 0) {
		t.Error("deregistered with a connection in the accept queue")
	}
	if _, _, err := b.choose(0); err == nil {
		t.Error("a removed node got a connection")
	}

	server, err := listener.Accept()
	must(err)
	defer server.Close()
	_, err = server.Write([]byte{1})
	must(err)
	_, err = client.Read(make([]byte, 1))
	must(err)
	if !b.deregister(t.Context(), 0) {
		t.Error("deregistration waited for an accepted connection")
	}
}
