package node_test

import (
	"database/sql"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// beginOnServer begins a transaction that keeps its backend. A lone BEGIN would be deferred.
const beginOnServer = "BEGIN TRAN SAVE TRAN held"

func mustExec(t *testing.T, c *sql.Conn, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if _, err := c.ExecContext(t.Context(), text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
}

// Clients whose trigger stores rows by @@SPID keep their backends, unless that pin reason is silenced.
func TestRowsKeyedBySPID(t *testing.T) {
	t.Parallel()
	start := func(silence ...string) (*nodetest.Node, *sql.Conn) {
		b := nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 3, "app1")
		b.Pooling, b.Pins = configs.PoolingTransaction, &configs.Pins{Silence: silence}
		n := nodetest.Start(t, nodetest.Config(b))
		setup := n.Conn(t, "app1")
		mustExec(t, setup, "CREATE TABLE signins (name varchar(9)) CREATE TABLE who (spid int, name varchar(9))",
			"CREATE TRIGGER signin ON signins AFTER INSERT AS BEGIN DELETE who WHERE spid = @@SPID INSERT who SELECT @@SPID, name FROM inserted END",
			"SELECT @@SPID, login_name FROM sys.dm_exec_sessions WHERE session_id = @@SPID")
		return n, setup
	}
	n, _ := start()
	clients := map[string]*sql.Conn{"clerk": n.Conn(t, "app1"), "manager": n.Conn(t, "app1")}
	for name, c := range clients {
		mustExec(t, c, "INSERT signins VALUES ('"+name+"')")
	}
	nodetest.Eventually(t, "two clients are pinned", func() bool {
		pinned := 0
		for _, s := range n.Sessions(t, "bucket-001") {
			if len(s.Pins) == 1 && s.Pins[0].Reason == "spid" {
				pinned++
			}
		}
		return pinned == 2 && n.InUse() == 2
	})
	for name, c := range clients {
		if got := nodetest.One[string](t, c, "SELECT name FROM who WHERE spid = @@SPID"); got != name {
			t.Errorf("%s found the row of %s", name, got)
		}
	}

	n, c := start("spid")
	mustExec(t, c, "INSERT signins VALUES ('clerk')")
	nodetest.Eventually(t, "the backend is released", func() bool { return n.InUse() == 0 })
}
