package session

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func (n *node) connect71() *tdstest.Client {
	n.t.Helper()
	cfg := credentials()
	cfg.Login.Version = tds.V71
	return n.connect(cfg)
}

// An attention in place of a bulk load's rows reaches the server and frees the connection.
func TestAbandonedBulkLoad(t *testing.T) { inVirtualTime(t, testAbandonedBulkLoad) }

func testAbandonedBulkLoad(t *testing.T) {
	for _, inTransaction := range []bool{false, true} {
		n, srv, _ := startPrepared(t, 1)
		c := n.connect(credentials())
		runSteps(t, c, "CREATE TABLE k (n int)", "SET DATEFIRST 3")
		if inTransaction {
			runSteps(t, c, "begin", "INSERT k VALUES (1)")
		}
		query(t, c, "INSERT BULK k (n int)")
		if err := c.Attention(); err != nil {
			t.Fatal(err)
		}
		readDoneStatuses(t, c, 1)
		if got := srv.Stats().Attentions; got != 1 {
			t.Errorf("the server got %d attentions", got)
		}
		if inTransaction {
			runSteps(t, c, "COMMIT")
			assertCondition(t, c, "EXISTS (SELECT 1 FROM k)")
		}
		if got := pinReasons(n); got != "" {
			t.Fatalf("in a transaction %v: pinned by %q", inTransaction, got)
		}
		assertCondition(t, n.connect(credentials()), "@@DATEFIRST = 7")
		assertCondition(t, c, "@@DATEFIRST = 3")
	}
}

// The server marks the session as unrecoverable in the response to a canceled request. The client
// is pinned only if the server's next response still has that mark.
func TestCancelPinsOnlyForLastingState(t *testing.T) {
	t.Parallel()
	for withdrawn, want := range map[bool]string{true: "", false: "server_state"} {
		srv := newServer(t, resettingServer(func(c *tdstest.ServerConn, _ tds.Message, text string) error {
			if text == "SELECT slow" {
				return untilAttention(c, stateToken(1, false, 254, 4))
			}
			return c.Reply(tds.Done{}.Append(stateToken(2, withdrawn, 254, 4), c.Version))
		}))
		n := startNode(t, srv.Addr(), transactionPooled(1))
		c := n.connect(credentials())
		if err := c.Batch("SELECT slow", 0); err != nil {
			t.Fatal(err)
		}
		eventually(t, "it runs", func() bool { return slices.Contains(batches(t, srv, tds.V74), "SELECT slow") })
		if err := c.Attention(); err != nil {
			t.Fatal(err)
		}
		readDoneStatuses(t, c, 2)
		if got := pinReasons(n); got != want {
			t.Errorf("withdrawn %v: pinned by %q, want %q", withdrawn, got, want)
		}
	}
}
