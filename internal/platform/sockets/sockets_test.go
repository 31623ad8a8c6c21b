package sockets

import (
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// inheritedSocket opens a socket as if it were inherited from the previous version.
func inheritedSocket(t *testing.T) (address, word string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	f, err := l.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	fd, err := unix.Dup(int(f.Fd())) // the Inherited function closes this descriptor
	if err != nil {
		t.Fatal(err)
	}
	return l.Addr().String(), strconv.Itoa(fd)
}

// wantAccepted connects to address, and checks that l accepts the connection.
func wantAccepted(t *testing.T, l net.Listener, address string) {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	a, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if a.RemoteAddr().String() != c.LocalAddr().String() {
		t.Errorf("accepted %v, not %v", a.RemoteAddr(), c.LocalAddr())
	}
}

func TestClientsWaitForTheNextProgram(t *testing.T) {
	address, word := inheritedSocket(t)
	early, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal("nobody accepts yet, and the client is refused:", err)
	}
	defer early.Close()
	t.Setenv(keptVariable, word)
	s, err := Inherited()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if left := os.Getenv(keptVariable); left != "" {
		t.Errorf("other programs would be told of the socket: %q", left)
	}
	flags, err := unix.FcntlInt(s.inherited[0].file.Fd(), unix.F_GETFD, 0)
	if err != nil || flags&unix.FD_CLOEXEC == 0 {
		t.Errorf("other programs would get the socket: flags %x, %v", flags, err)
	}
	l, err := s.Listen(&net.ListenConfig{}, address)
	if err != nil {
		t.Fatal(err)
	}
	c, err := l.Accept()
	if err != nil || c.RemoteAddr().String() != early.LocalAddr().String() {
		t.Fatalf("the client that waited is not accepted: %v", err)
	}
	_ = c.Close()
	wantAccepted(t, l, address)
	// The node owns the socket: once closed, the port refuses connections and can be reopened.
	_ = l.Close()
	if c, err := net.Dial("tcp", address); err == nil {
		c.Close()
		t.Error("the port is open though its listener is closed")
	}
	if l, err = s.Listen(&net.ListenConfig{}, address); err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
}

// systemd keeps its sockets open, so a node can listen on them again without binding
// the ports.
func TestSocketOfSystemd(t *testing.T) {
	address, word := inheritedSocket(t)
	t.Setenv(keptVariable, word+"s")
	s, err := Inherited()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for range 2 {
		l, err := s.Listen(&net.ListenConfig{}, address)
		if err != nil {
			t.Fatal(err)
		}
		wantAccepted(t, l, address)
		if err := s.Leave(l); err != nil || len(s.passedOn) > 0 {
			t.Errorf("handed on twice: %v, %v", s.passedOn, err)
		}
		_ = l.Close()
	}
}

func TestSocketsThatAreNoPortOfTheNode(t *testing.T) {
	address, word := inheritedSocket(t)
	t.Setenv(keptVariable, word)
	s, err := Inherited()
	if err != nil {
		t.Fatal(err)
	}
	if idle := s.CloseUnused(&net.TCPAddr{Port: 1}); len(idle) != 1 || idle[0] != address {
		t.Errorf("unused are %q, not %s", idle, address)
	}
	if c, err := net.Dial("tcp", address); err == nil {
		c.Close()
		t.Error("clients can connect where nobody will answer")
	}
}

func TestMistakesOfAHandover(t *testing.T) {
	notListening, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer notListening.Close()
	fd, err := unix.Dup(int(notListening.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	for _, bad := range []struct{ variable, value, want string }{
		{keptVariable, "x", "not a file descriptor"},
		{keptVariable, "1", "not a file descriptor"},
		{keptVariable, strconv.Itoa(fd), "descriptor"},
		{systemdCount, "many", "not a valid socket count"},
		{systemdCount, "1000000", "not a valid socket count"},
	} {
		t.Setenv(systemdPID, strconv.Itoa(os.Getpid()))
		t.Setenv(systemdCount, "0")
		t.Setenv(keptVariable, "")
		t.Setenv(bad.variable, bad.value)
		if _, err := Inherited(); err == nil || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("%s=%s: %v", bad.variable, bad.value, err)
		}
	}
	// These variables are meant for another process, such as the shell that started this one.
	t.Setenv(systemdPID, "1")
	t.Setenv(systemdCount, "1000000")
	if _, err := Inherited(); err != nil {
		t.Error(err)
	}
}

func TestAddressOfAnInheritedSocket(t *testing.T) {
	for _, c := range []struct {
		have, want string
		covers     bool
	}{
		{"127.0.0.1", "127.0.0.1", true},
		{"127.0.0.1", "0.0.0.0", false},
		{"::", "", true},
		{"0.0.0.0", "", true},
		{"127.0.0.1", "", false},
		{"127.0.0.1", "localhost", true},
		{"::", "0.0.0.0", true},
		{"::", "127.0.0.1", false},
	} {
		if got := matchesHost(net.ParseIP(c.have), c.want); got != c.covers {
			t.Errorf("%s for %q: %v", c.have, c.want, got)
		}
	}
}
