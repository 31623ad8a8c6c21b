package session

import (
	"net"
	"path/filepath"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds/tdstest"
)

// A client's connection need not use TCP, or be a socket at all.
func TestAcceptsAnyConnection(t *testing.T) {
	t.Parallel()
	unix := func(t *testing.T) (client, server net.Conn) {
		l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if client, err = net.Dial("unix", l.Addr().String()); err == nil {
			server, err = l.Accept()
		}
		if err != nil {
			t.Fatal(err)
		}
		return client, server
	}
	pipe := func(*testing.T) (client, server net.Conn) { return net.Pipe() }
	for name, connect := range map[string]func(*testing.T) (client, server net.Conn){"unix": unix, "pipe": pipe} {
		for _, settings := range []*TransactionSettings{nil, transactionSettings()} {
			t.Run(name, func(t *testing.T) {
				s := newServer(t, sqlServer(answerAll))
				n := startNode(t, s.Addr(), func(o *setup) { o.transaction = settings })
				n.park(time.Millisecond) // idle clients give up their goroutine, on systems that support it
				conn, accepted := connect(t)
				n.srv.Accept(accepted)
				c := tdstest.NewClient(conn)
				t.Cleanup(func() { _ = c.Close() })
				if err := c.Connect(credentials()); err != nil {
					t.Fatal(err)
				}
				for range 3 {
					query(t, c, "SELECT n")
				}
				if list, all := n.srv.Find("", ByAge, 10, nil); all != 1 || list[0].Requests != 3 {
					t.Errorf("%d sessions: %+v", all, list)
				}
				_ = c.Close()
				n.awaitNoClients()
			})
		}
	}
}
