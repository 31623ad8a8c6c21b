package backend

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A dial is canceled or times out just as the kernel establishes the connection. The server then has
// that connection, so its close must be awaited.
func TestConnectionMadeAsTheDialEnds(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithCancel(t.Context())
	left := make(chan *net.TCPConn, 1)
	d := dialer{closeUnwanted: func(c socket) { left <- c.(*net.TCPConn) }}
	// Cancel after the last check of the context, and before the kernel connects.
	d.Control = func(string, string, syscall.RawConn) error { cancel(); return nil }
	if _, err := connect(ctx, &d, l.Addr().String()); !errors.Is(err, context.Canceled) {
		t.Fatalf("the dial ended with %v", err)
	}
	theirs, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	select {
	case c := <-left:
		defer c.Close()
		if c.RemoteAddr().String() != l.Addr().String() {
			t.Errorf("another connection is to be ended: to %v", c.RemoteAddr())
		}
	default:
		t.Fatal("nobody ends a connection that the server has")
	}
}

// A dial that the server never accepted leaves no close to wait for.
func TestDialWithoutAnswerLeavesNothing(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	d := dialer{closeUnwanted: func(socket) { t.Error("there is a connection to end") }}
	if c, err := connect(ctx, &d, fullListener(t)); err == nil {
		c.Close()
		t.Fatal("a server that does not answer was reached")
	}
}

// fullListener returns an address whose backlog is full, so that it ignores further SYNs.
func fullListener(t *testing.T) string {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	if err := errors.Join(unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	at, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: at.(*unix.SockaddrInet4).Port}
	first, err := net.DialTCP("tcp", nil, address) // this connection fills the backlog
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { first.Close() })
	return address.String()
}
