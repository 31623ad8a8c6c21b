package session

import (
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// Timeouts and drains act on the state of a client's transaction, so both pooling modes must
// track it even if the server announces no change.
func TestTransactionStateWithoutAnAnnouncement(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		steps       func(t *testing.T, c *tdstest.Client)
		open, empty bool
	}{
		"type information in an empty transaction": {func(t *testing.T, c *tdstest.Client) {
			mustBegin(t, c)
			query(t, c, "exec sp_datatype_info 12")
			if err := c.RPC(tds.RPCHeader{Name: "sp_datatype_info"}, intParam(nil, 12), 0); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Read(); err != nil {
				t.Fatal(err)
			}
		}, false, true},
		"type information after a query": {func(t *testing.T, c *tdstest.Client) {
			mustBegin(t, c)
			query(t, c, holdingQuery)
			query(t, c, "exec sp_datatype_info 12")
		}, true, false},
		"rollback and begin without a transaction": {func(t *testing.T, c *tdstest.Client) {
			if r := runTransMgr(t, c, tds.TransMgr{Type: tds.TMRollback, BeginNext: true}); r.Err() == nil {
				t.Error("the rollback has succeeded")
			}
		}, false, false},
		"commit of a nested transaction": {func(t *testing.T, c *tdstest.Client) {
			mustBegin(t, c)
			query(t, c, "BEGIN TRAN")
			runTransMgr(t, c, tds.TransMgr{Type: tds.TMCommit})
		}, true, false},
	} {
		for mode, change := range map[string]func(*setup){"session": nil, "transaction": transactionPooled(2)} {
			t.Run(name+", "+mode, virtual(func(t *testing.T) {
				_, srv, _ := startPrepared(t, 1)
				n := startNode(t, srv.Addr().String(), change)
				c.steps(t, n.connect(credentials()))
				if i := n.srv.sessions.conns()[0].Info(); i.InTx != c.open || i.EmptyTx != c.empty {
					t.Errorf("open: %v, empty: %v", i.InTx, i.EmptyTx)
				}
			}))
		}
	}
}
