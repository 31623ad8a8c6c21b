package session

import (
	"errors"
	"runtime"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestDrainWaitsForClientsWithState(t *testing.T) {
	t.Parallel()
	for mode, pooling := range map[string]func(*setup){"session": func(o *setup) { o.limit = 10 }, "transaction": transactionPooled(10)} {
		t.Run(mode, virtual(func(t *testing.T) {
			s := &txServer{}
			n, _ := startTransactionPooling(t, s, pooling)
			manage := func(c *tdstest.Client, m tds.TransMgr) {
				t.Helper()
				if err := c.TransMgr(m); err != nil {
					t.Fatal(err)
				}
				if _, err := c.Read(); err != nil {
					t.Fatal(err)
				}
			}
			begun, table, lock, chained := n.connect(credentials()), n.connect(credentials()), n.connect(credentials()), n.connect(credentials())
			manage(begun, tds.TransMgr{Type: tds.TMBegin})
			query(t, table, "SELECT 1 AS n INTO #t")
			query(t, lock, "EXEC sp_getapplock 'job', 'Shared', 'Session'")
			manage(chained, tds.TransMgr{Type: tds.TMBegin})
			manage(chained, tds.TransMgr{Type: tds.TMCommit, BeginNext: true})
			byText := credentials()
			byText.Login.CltIntName = dbLibrary
			begunByText, chainedByText := n.connect(byText), n.connect(byText)
			query(t, begunByText, "BEGIN TRAN")
			for _, text := range []string{"BEGIN TRAN", "COMMIT TRAN", "BEGIN TRAN"} {
				query(t, chainedByText, text)
			}

			n.srv.DrainBy(time.Now().Add(time.Hour))
			n.srv.Drain()
			expectClosed(t, chained)
			expectClosed(t, chainedByText)
			eventually(t, "the others have been idle for longer than a drain waits otherwise", func() bool {
				found, _ := n.srv.Find("", ByAge, 10, nil)
				for _, c := range found {
					if c.For < 4*driver.ShortPause {
						return false
					}
				}
				return true
			})
			for _, c := range []*tdstest.Client{begun, begunByText, table, lock} {
				query(t, c, "SELECT n FROM t WITH (UPDLOCK)") // the scripted server cannot answer a release
			}
			manage(begun, tds.TransMgr{Type: tds.TMCommit})
			expectClosed(t, begun)
			query(t, begunByText, "COMMIT TRAN")
			expectClosed(t, begunByText)

			n.srv.DrainBy(time.Now())
			eventually(t, "all have gone at the deadline", func() bool {
				n.srv.Drain()
				return n.srv.Connections() == 0
			})
		}))
	}
}

// go-mssqldb retries a request only if writing it fails, so a drain must end its
// connection with a TCP reset.
func TestDrainResetsGoClientsAfterALongResponse(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports whether a response was delivered")
	}
	s := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, _ string) error {
		return c.Reply(tdstest.IntRows(5000)(c, m))
	}))
	n := startNode(t, s.Addr(), nil)
	cfg := credentials()
	cfg.Login.CltIntName = "go-mssqldb"
	c := n.connect(cfg)
	query(t, c, "SELECT n")
	n.srv.Drain()
	if _, err := c.Conn().Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the client finds %v, want a reset", err)
	}
}
