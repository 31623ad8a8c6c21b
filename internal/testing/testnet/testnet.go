// Package testnet runs tests that use connections in virtual time.
//
// The clock of a testing/synctest bubble does not advance while a goroutine waits for a socket. So a
// test that Virtual runs has its own network in memory. For any other test, the functions of this
// package use TCP on the loopback interface, so that one rig serves both kinds.
package testnet

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// networks maps the testing.TB of each running bubble to its *network.
var networks sync.Map

// Virtual runs test in a synctest bubble, with a network in memory. The test must not call t.Run or t.Parallel.
func Virtual(t *testing.T, test func(*testing.T)) {
	t.Helper()
	now := time.Now()
	synctest.Test(t, func(t *testing.T) {
		// A bubble begins in the year 2000, but some packages count from the start of the process.
		time.Sleep(time.Until(now))
		networks.Store(t, newNetwork())
		t.Cleanup(func() {
			time.Sleep(time.Minute) // the clock stops after the test, and a goroutine may still wait for a timer
			networks.Delete(t)
		})
		test(t)
	})
}

func networkOf(t testing.TB) *network {
	found, _ := networks.Load(t)
	n, _ := found.(*network)
	return n
}

// IsVirtual reports whether Virtual runs t.
func IsVirtual(t testing.TB) bool { return networkOf(t) != nil }

// Listen listens on a free port of the test's network.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	listen := ListenHook(t)
	if listen == nil {
		listen = new(net.ListenConfig).Listen
	}
	l, err := listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Dial connects to an address of the test's network.
func Dial(t testing.TB, address string) net.Conn {
	t.Helper()
	dial := DialHook(t)
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	c, err := dial(context.Background(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// ListenHook returns a replacement for net.ListenConfig.Listen, or nil if the test runs in real time.
func ListenHook(t testing.TB) func(ctx context.Context, network, address string) (net.Listener, error) {
	if n := networkOf(t); n != nil {
		return n.listen
	}
	return nil
}

// DialHook returns a replacement for net.Dialer.DialContext, or nil if the test runs in real time.
func DialHook(t testing.TB) func(ctx context.Context, network, address string) (net.Conn, error) {
	if n := networkOf(t); n != nil {
		return n.dial
	}
	return nil
}
