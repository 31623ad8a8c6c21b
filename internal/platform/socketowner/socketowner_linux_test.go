package socketowner

import (
	"net"
	"net/netip"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// connect returns the client's end of a new connection on loopback, and the addresses of both ends.
func connect(t *testing.T, host string) (client *net.TCPConn, peer, local netip.AddrPort) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(host)})
	if err != nil {
		t.Skip("this machine lacks the address:", err)
	}
	t.Cleanup(func() { l.Close() })
	to := l.Addr().(*net.TCPAddr)
	if client, err = net.DialTCP("tcp", nil, to); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client, unmap(client.LocalAddr().(*net.TCPAddr).AddrPort()), unmap(to.AddrPort())
}

func TestOnlyAnOpenSocketHasAnOwner(t *testing.T) {
	for host, table := range map[string]string{"127.0.0.1": "/proc/self/net/tcp", "::1": "/proc/self/net/tcp6"} {
		t.Run(host, func(t *testing.T) {
			client, peer, local := connect(t, host)
			if err := client.CloseWrite(); err != nil {
				t.Fatal(err)
			}
			if uid, ok := searchTable(table, peer, local); !ok || int(uid) != os.Geteuid() || !IsAdministrator(peer, local) {
				t.Errorf("the process's own socket belongs to %d, %v", uid, ok)
			}
			if IsAdministrator(local, netip.AddrPortFrom(peer.Addr(), 1)) {
				t.Error("a listener counts as the other end of a connection")
			}
			client.Close()
			if IsAdministrator(peer, local) {
				t.Error("a closed socket has an owner")
			}
		})
	}
}

func TestAnotherAccountIsNoAdministrator(t *testing.T) {
	const other = 12345
	client, peer, local := connect(t, "127.0.0.1")
	raw, err := client.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Control(func(fd uintptr) { err = unix.Fchown(int(fd), other, other) })
	if err != nil {
		t.Skip("only root can give a socket to another account:", err)
	}
	if uid, ok := lookUp(peer, local); !ok || uid != other || IsAdministrator(peer, local) {
		t.Errorf("the socket belongs to %d, %v", uid, ok)
	}
	if uid, ok := askKernel(peer, local); ok && uid != other {
		t.Errorf("sock_diag reports %d", uid)
	}
}
