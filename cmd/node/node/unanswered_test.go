package node_test

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// delayedCloseRelay relays connections to a server and delays their close, to imitate a hung server or a
// broken network.
func delayedCloseRelay(t *testing.T, server net.Addr, after time.Duration) *net.TCPAddr {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		wg.Wait()
	})
	wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			s, err := net.Dial("tcp", server.String())
			if err != nil {
				c.Close()
				continue
			}
			wg.Go(func() {
				_, _ = io.Copy(s, c) // returns when the client disconnects
				testwait.Pause(t.Context(), after)
				_ = s.(*net.TCPConn).CloseWrite()
			})
			wg.Go(func() {
				_, _ = io.Copy(c, s) // ends when the server closes the connection
				s.Close()
				c.Close()
			})
		}
	})
	return l.Addr().(*net.TCPAddr)
}

// A closed connection keeps its slot until the server has closed its end too, because the
// limit applies to the server's count.
func TestSlotOfAConnectionThatTheServerStillHas(t *testing.T) {
	t.Parallel()
	const late = 2500 * time.Millisecond
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1"}, Logins: map[string]sandbox.Login{
		nodetest.User: {Password: nodetest.Password}, "second": {Password: "Other!456"},
	}})
	b := nodetest.Bucket("bucket-001", s, 1, "app1")
	b.Port = delayedCloseRelay(t, s.Addr(), late).Port
	n := nodetest.Start(t, nodetest.Config(b))
	first := n.Open(t, "app1")
	nodetest.One[int](t, first, "SELECT 1")
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	nodetest.One[int](t, n.Open(t, "app1", "user", "second", "password", "Other!456"), "SELECT 1")
	if took := time.Since(began); took < late {
		t.Errorf("the slot was used again after %s, the server had its connection for %s", took, late)
	}
	if st := s.Stats(); st.PeakConnections != 1 {
		t.Errorf("the server had %d connections, 1 is allowed", st.PeakConnections)
	}
}
