package node_test

import (
	"database/sql"
	"errors"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

// sharedNode starts a node in transaction pooling, in front of one emulator.
func sharedNode(t *testing.T, limit int, o sandbox.Options, change func(*configs.Config)) *nodetest.Node {
	t.Helper()
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, o), limit, "app1"))
	c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingTransaction, 0
	if change != nil {
		change(c)
	}
	return nodetest.Start(t, c)
}

// execute runs a batch that may fail.
func execute(t *testing.T, db *sql.Conn, text string) error {
	t.Helper()
	_, err := db.ExecContext(t.Context(), text)
	return err
}

func pinnedFor(t *testing.T, n *nodetest.Node, r statement.Reason) float64 {
	t.Helper()
	v, _ := n.Metric(t, pinMetricName(r))
	return v
}

// pinMetricName returns the name of the metric that counts clients pinned for reason r.
func pinMetricName(r statement.Reason) string {
	return `proxy_connections_pinned{bucket_id="bucket-001",pin_reason="` + r.String() + `"}`
}

func leased(t *testing.T, n *nodetest.Node) float64 {
	t.Helper()
	v, _ := n.Metric(t, `proxy_connections_active{bucket_id="bucket-001"}`)
	return v
}

// The server reports session state that a procedure creates and the SQL text does not show.
func TestServerTellsOfUnseenState(t *testing.T) {
	t.Parallel()
	n := sharedNode(t, 3, sandbox.Options{}, func(c *configs.Config) { c.Pool.Procedures = configs.ProceduresTrust })
	a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
	for _, text := range []string{
		"CREATE PROCEDURE takes AS EXEC sp_getapplock 'r', 'Exclusive', 'Session'",
		"CREATE PROCEDURE gives AS EXEC sp_releaseapplock 'r', 'Session'",
	} {
		if err := execute(t, a, text); err != nil {
			t.Fatal(err)
		}
	}
	if err := execute(t, a, "EXEC takes"); err != nil {
		t.Fatal(err)
	}
	if got := pinnedFor(t, n, statement.ServerState); got != 1 || leased(t, n) != 1 {
		t.Errorf("%v pins, %v backends are held", got, leased(t, n))
	}
	if got := nodetest.One[int](t, b, "DECLARE @r int EXEC @r = sp_getapplock 'r', 'Exclusive', 'Session', 0 SELECT @r"); got != -1 {
		t.Errorf("another client got the lock: %d", got)
	}
	if err := execute(t, a, "EXEC gives"); err != nil {
		t.Fatal(err)
	}
	if got := pinnedFor(t, n, statement.ServerState); got != 0 {
		t.Errorf("%v pins when the lock is given back", got)
	}
	// Client b got no lock, so it is not pinned either.
	nodetest.Eventually(t, "the backend is given back", func() bool { return leased(t, n) == 0 })
	// A completed transaction does not pin.
	if err := execute(t, a, "BEGIN TRAN CREATE TABLE t (v int) COMMIT"); err != nil {
		t.Fatal(err)
	}
	tx := nodetest.Begin(t, a)
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if got := pinnedFor(t, n, statement.ServerState); got != 0 {
		t.Errorf("%v pins after transactions", got)
	}
}

// After an error, the node reads the options back and restores them on the client's next backend.
func TestOptionsAfterAnError(t *testing.T) {
	t.Parallel()
	n := sharedNode(t, 2, sandbox.Options{}, nil)
	a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
	if err := execute(t, a, "SET LOCK_TIMEOUT 4711 SET DATEFIRST 3 SELECT 1/0"); err == nil {
		t.Fatal("no error")
	}
	if got := pinnedFor(t, n, statement.SetOption); got != 0 {
		t.Errorf("%v pins", got)
	}
	nodetest.Eventually(t, "the hold for @@ERROR ends", func() bool { return leased(t, n) == 0 })
	if err := execute(t, b, "CREATE TABLE #mine (a int)"); err != nil { // pins client b to the backend
		t.Fatal(err)
	}
	if got := nodetest.One[int](t, a, "SELECT @@LOCK_TIMEOUT * 10 + @@DATEFIRST"); got != 47113 {
		t.Errorf("elsewhere the options are %d", got)
	}
}

// A client reads @@ROWCOUNT or @@ERROR in a separate batch. Once the node has seen it do so, the
// client keeps its backend for such reads. The values stay correct although another client runs in
// between.
func TestReadersAreWaitedFor(t *testing.T) {
	t.Parallel()
	n := sharedNode(t, 3, sandbox.Options{}, func(c *configs.Config) { c.Pool.IdentityHold = 10 * time.Second })
	a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
	if err := execute(t, a, "CREATE TABLE counted (v int) INSERT counted VALUES (1), (2), (3)"); err != nil {
		t.Fatal(err)
	}
	if got := nodetest.One[int](t, a, "SELECT @@ROWCOUNT"); got != 3 { // the INSERT's identity hold has kept the backend
		t.Errorf("@@ROWCOUNT is %d", got)
	}
	for range 20 {
		if err := execute(t, a, "UPDATE counted SET v = v + 1 WHERE v > 0"); err != nil {
			t.Fatal(err)
		}
		nodetest.One[int](t, b, "SELECT 1")
		if got := nodetest.One[int](t, a, "SELECT @@ROWCOUNT"); got != 3 {
			t.Errorf("@@ROWCOUNT is %d", got)
		}
		if err := execute(t, a, "SELECT 1/0"); err == nil {
			t.Fatal("no error")
		}
		nodetest.One[int](t, b, "SELECT 1")
		if got := nodetest.One[int](t, a, "SELECT @@ERROR"); got != 8134 {
			t.Errorf("@@ERROR is %d", got)
		}
	}
}

// A client gets its last backend again if no other client has used it.
func TestLastBackendIsPreferred(t *testing.T) {
	t.Parallel()
	n := sharedNode(t, 3, sandbox.Options{}, withoutCatalog) // a late catalog query would act as another client
	a, b, c := n.Conn(t, "app1"), n.Conn(t, "app1"), n.Conn(t, "app1")
	if err := execute(t, a, "CREATE TABLE numbered (id int IDENTITY(1, 1), v int)"); err != nil {
		t.Fatal(err)
	}
	for _, db := range []*sql.Conn{b, c} { // two more backends, which become idle after client a's
		if err := execute(t, db, "CREATE TABLE #own (a int)"); err != nil {
			t.Fatal(err)
		}
	}
	if err := execute(t, a, "INSERT numbered (v) VALUES (7)"); err != nil {
		t.Fatal(err)
	}
	for _, db := range []*sql.Conn{b, c} {
		if err := execute(t, db, "DROP TABLE #own"); err != nil {
			t.Fatal(err)
		}
	}
	if got := nodetest.One[int](t, a, "SELECT CAST(SCOPE_IDENTITY() AS int)"); got != 1 {
		t.Errorf("SCOPE_IDENTITY() is %d", got)
	}
	// Once another client has used the backend, neither client's values are visible.
	if err := execute(t, a, "INSERT numbered (v) VALUES (8)"); err != nil {
		t.Fatal(err)
	}
	for _, db := range []*sql.Conn{b, c} {
		if err := execute(t, db, "CREATE TABLE #own (a int)"); err != nil {
			t.Fatal(err)
		}
	}
	d := n.Conn(t, "app1")
	if got := nodetest.One[int](t, d, "SELECT ISNULL(CAST(@@IDENTITY AS int), -1)"); got != -1 {
		t.Errorf("another client sees the identity %d", got)
	}
	if err := execute(t, a, "SELECT @@IDENTITY"); !valueLost(err) {
		t.Errorf("reading an unsaved @@IDENTITY on a reused connection: %v", err)
	}
}

// valueLost reports whether a request was refused because it reads a value that cannot be restored.
func valueLost(err error) bool {
	var e interface{ SQLErrorNumber() int32 }
	return errors.As(err, &e) && e.SQLErrorNumber() == int32(refusal.ValueLost)
}
