package session

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// startUnreadable starts a node with the given connection limit. Its server hides the definition of
// the procedure "sealed".
func startUnreadable(t *testing.T, limit int, o sandbox.Options) *node {
	t.Helper()
	o.Databases, o.Logins = []string{"db"}, map[string]sandbox.Login{"u": {Password: "p"}}
	srv := startSandbox(t, o)
	n := startNode(t, srv.Addr().String(), func(o *setup) {
		transactionPooled(limit)(o)
		o.transaction.StoredCode, o.transaction.Idle = new(storedcode.Library), &reclaim.Clients{Least: 20 * time.Millisecond}
	})
	c := n.connect(credentials())
	query(t, c, "CREATE PROCEDURE sealed WITH ENCRYPTION AS EXEC sp_set_session_context N'tenant', N'first'")
	query(t, c, "CREATE PROCEDURE leads WITH ENCRYPTION AS EXEC sp_getapplock 'leader', 'Exclusive', 'Session'")
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	return n
}

// queryWithReset sends a request with a reset, as a driver's pool does when it reuses a connection.
func queryWithReset(t *testing.T, c *tdstest.Client, text string) tdstest.Response {
	t.Helper()
	sendReset(t, c, tds.PacketSQLBatch, 0, batchOf(text, 0))
	r, err := c.Read()
	if err != nil || r.Err() != nil {
		t.Fatal(text, err, r.Err())
	}
	return r
}

// establishResetHistory sends enough resets for the node to expect them from the application's clients.
func establishResetHistory(t *testing.T, n *node) {
	t.Helper()
	c := n.connect(credentials())
	for range reclaim.EnoughResets {
		queryWithReset(t, c, "SELECT 1")
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
}

// Clients that call unreadable code still share connections if their driver resets them before reuse.
func TestReclaimFromClientsThatReset(t *testing.T) { inVirtualTime(t, testReclaimFromClientsThatReset) }

func testReclaimFromClientsThatReset(t *testing.T) {
	const see = "SELECT 1 WHERE SESSION_CONTEXT(N'tenant') IS NOT NULL"
	n := startUnreadable(t, 2, sandbox.Options{})
	establishResetHistory(t, n)
	var clients []*tdstest.Client
	for range 5 {
		clients = append(clients, n.connect(credentials()))
	}
	for range 2 {
		for _, c := range clients {
			if r := queryWithReset(t, c, see); r.Rows != 0 {
				t.Error("what the last user left is still there")
			}
			query(t, c, "EXEC sealed")
			if r := query(t, c, see); r.Rows != 1 {
				t.Error("the client misses what it has just left")
			}
		}
	}
}

// A client that returns without a reset gets an error that its state is lost. That happens at most
// once per application.
func TestReclaimedStateIsNotMissedInSilence(t *testing.T) {
	inVirtualTime(t, testReclaimedStateIsNotMissedInSilence)
}

func testReclaimedStateIsNotMissedInSilence(t *testing.T) {
	n := startUnreadable(t, 1, sandbox.Options{})
	establishResetHistory(t, n)
	a, b := n.connect(credentials()), n.connect(credentials())
	query(t, a, "EXEC sealed")
	query(t, b, "SELECT 1") // waits until the pool's single backend is reclaimed
	if err := a.Batch("SELECT 1", 0); err != nil {
		t.Fatal(err)
	}
	r, err := a.Read()
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(errorNumbers(r), []int32{int32(refusal.StateLost)}) {
		t.Errorf("%v", r.Err())
	}
	expectClosed(t, a)

	queryWithReset(t, b, "EXEC sealed")
	c := n.connect(credentials())
	n.timesOutInQueue(c, "SELECT 1", time.Second)
	query(t, b, "SELECT 1")
}

// The reset may come with a BEGIN request, which the node answers itself.
func TestReclaimedBeforeABeginWithReset(t *testing.T) {
	inVirtualTime(t, testReclaimedBeforeABeginWithReset)
}

func testReclaimedBeforeABeginWithReset(t *testing.T) {
	n := startUnreadable(t, 1, sandbox.Options{})
	establishResetHistory(t, n)
	a, b := n.connect(credentials()), n.connect(credentials())
	query(t, a, "EXEC sealed")
	query(t, b, "SELECT 1")
	sendReset(t, a, tds.PacketTransMgr, 0, tds.TransMgr{Type: tds.TMBegin}.Append(nil, a.Version))
	if r, err := a.Read(); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	query(t, a, "SELECT 1")
	query(t, a, "COMMIT")
	query(t, b, "SELECT 1")
}

// A connection is not reclaimed if its client is known to need its state, or if its driver sends no
// resets.
func TestNotReclaimed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, text string
		resets     bool
		server     sandbox.Options
	}{
		{"driver that never resets", "EXEC sealed", false, sandbox.Options{}},
		{"temporary table", "CREATE TABLE #t (a int) EXEC sealed", true, sandbox.Options{}},
		{"transaction", "BEGIN TRAN EXEC sealed", true, sandbox.Options{}},
		{"lock that the procedure took", "EXEC leads", true, sandbox.Options{}},
		{"server that tells of no locks", "EXEC leads", true, sandbox.Options{NoSessionRecovery: true}},
	} {
		t.Run(c.name, virtual(func(t *testing.T) {
			n := startUnreadable(t, 1, c.server)
			if c.resets {
				establishResetHistory(t, n)
			}
			a, b := n.connect(credentials()), n.connect(credentials())
			query(t, a, c.text)
			n.timesOutInQueue(b, "SELECT 1", 300*time.Millisecond)
			query(t, a, "SELECT 1")
		}))
	}
}
