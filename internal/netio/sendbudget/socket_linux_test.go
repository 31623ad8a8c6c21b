package sendbudget

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// unreadSocket returns an accepted socket whose peer reads nothing.
func unreadSocket(t *testing.T) *net.TCPConn {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	peer, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { peer.Close() })
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.(*net.TCPConn)
}

// fill writes until the socket would block. It returns the unsent bytes, and the socket's bound.
func fill(t *testing.T, b *Budget, c *net.TCPConn) (unsent, bound int) {
	t.Helper()
	raw, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	packet := make([]byte, 4096)
	_ = raw.Control(func(fd uintptr) {
		for total := len(packet); err == nil; total += len(packet) {
			b.Spend(c, len(packet), uint64(total))
			_, err = unix.Write(int(fd), packet)
		}
		if unsent, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD); err == nil {
			bound, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return unsent, bound
}

func TestSocketsStayWithinTheBudgetUntilItIsRenewed(t *testing.T) {
	const budget, sockets, segment = 256 << 10, 10, 64 << 10
	var b Budget
	b.Renew(budget)
	var last *net.TCPConn
	sum := 0
	for range sockets {
		last = unreadSocket(t)
		unsent, _ := fill(t, &b, last)
		sum += unsent
	}
	if sum > budget+sockets*(maxUnsent+segment) || !b.Renew(0) {
		t.Errorf("%d bytes are unsent, and %d sockets bounded", sum, len(b.bounded))
	}
	b.Renew(1 << 30)
	if _, bound := fill(t, &b, last); bound != systemDefault {
		t.Errorf("the bound is still %d", bound)
	}
}

func TestClosedSocketsAreForgotten(t *testing.T) {
	var b Budget
	c := unreadSocket(t)
	b.Spend(c, stepBytes, stepBytes)
	c.Close()
	if len(b.bounded) != 1 || b.Renew(0) {
		t.Errorf("%d sockets are bounded", len(b.bounded))
	}
}
