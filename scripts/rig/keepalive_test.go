package rig

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/internal/testing/testcap"
)

// inNamespace runs a function in a network namespace. Sockets stay in the namespace in
// which they were created.
func inNamespace(t *testing.T, namespace string, what func()) {
	t.Helper()
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with this goroutine
		f, err := os.Open("/run/netns/" + namespace)
		if err == nil {
			defer f.Close()
			err = unix.Setns(int(f.Fd()), unix.CLONE_NEWNET)
		}
		if err == nil {
			what()
		}
		done <- err
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func ip(t *testing.T, line string, args ...any) {
	t.Helper()
	if out, err := exec.Command("ip", strings.Fields(fmt.Sprintf(line, args...))...).CombinedOutput(); err != nil {
		t.Fatalf("ip "+line+": %v: %s", append(args, err, out)...)
	}
}

// A server counts a connection until it receives the close or detects a dead peer, even if the
// client closed it earlier.
func TestConnectionsThatServersStillHave(t *testing.T) {
	testcap.Namespaces(t)
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("iproute2 is not installed: ", err)
	}
	server, client := fmt.Sprintf("rig%d-server", os.Getpid()), fmt.Sprintf("rig%d-client", os.Getpid())
	for _, name := range []string{server, client} {
		ip(t, "netns add %s", name)
		t.Cleanup(func() { ip(t, "netns del %s", name) })
	}
	ip(t, "-n %s link add eth0 type veth peer name eth0 netns %s", server, client)
	for i, name := range []string{server, client} {
		ip(t, "-n %s addr add 10.232.0.%d/24 dev eth0", name, i+1)
		ip(t, "-n %s link set eth0 up", name)
	}
	var s *Server
	var err error
	inNamespace(t, server, func() { s, err = startServer(t.Context(), Options{}, 0, "10.232.0.1:0", nil) })
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	has := func(want int, by time.Duration) {
		t.Helper()
		if !Eventually(t.Context(), by, func() bool { return s.Stats().Connections == want }) {
			t.Fatalf("the server has %d connections, want %d", s.Stats().Connections, want)
		}
	}
	const soon = 10 * time.Second // allows for a busy machine
	var all []net.Conn
	inNamespace(t, client, func() {
		for range 3 {
			c, failed := (&net.Dialer{Timeout: soon}).DialContext(context.Background(), "tcp", s.Addr().String())
			if err = failed; err != nil {
				return
			}
			all = append(all, c)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	has(3, soon)
	_ = all[0].Close()
	has(2, soon)

	ip(t, "-n %s link set eth0 down", client)
	cut := time.Now()
	_ = all[1].Close() // the client keeps all[2] open
	defer all[2].Close()
	has(0, soon)
	// The last packet arrived at most one keep-alive idle period before the cut.
	if took, p := time.Since(cut), tcpTimeoutsFor(DefaultServerKeepAlive); took < p.retransmit-p.idle {
		t.Errorf("the server had connections that nobody answers for %s", took)
	}
}
