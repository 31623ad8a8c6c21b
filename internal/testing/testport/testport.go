// Package testport reserves TCP ports for tests.
package testport

import (
	"net"
	"testing"
)

// Reserve returns a loopback address on which nothing listens. An accepted connection occupies
// the port until the test ends, so the kernel assigns it to no other socket. A server that sets
// SO_REUSEADDR, as Go and Redis do, can still bind it.
func Reserve(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return l.Addr().String()
}
