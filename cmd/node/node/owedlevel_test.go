package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// A client changes its level with an empty transaction, which no server sees, while unread code keeps it on its backend.
// The end of the lookup must not record that level as the backend's.
func TestEndOfALookupLeaksNoIsolationLevel(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		const readCommitted = 2
		s := nodetest.Server(t, sandbox.Options{})
		direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
		executeAll(t, direct, "CREATE PROC p AS SELECT 1")
		config := readerConfig(s, 4, "")
		config.Pool.MatchHostName = true
		n := nodetest.Start(t, config)
		c := loginTo(t, n, login("app1"))
		run(t, c, "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED")
		catalog := s.SetCatalogFault(sandbox.CatalogFault{Block: true})
		defer catalog.Release()
		run(t, c, "EXEC p")
		for _, m := range []tds.TransMgr{{Type: tds.TMBegin, Isolation: readCommitted}, {Type: tds.TMRollback}} {
			if err := c.TransMgr(m); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Read(); err != nil {
				t.Fatal(err)
			}
		}
		if n.InUse() == 0 {
			t.Fatal("the client has no backend")
		}
		catalog.Release()
		nodetest.Eventually(t, "the backend is released", func() bool { return n.InUse() == 0 })
		run(t, c, "IF (SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID) <> 2 RAISERROR('wrong level', 16, 1)")
	})
}
