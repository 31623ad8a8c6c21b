package session

import (
	"fmt"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

// A request that ends a transaction and begins the next at another isolation level opens no transaction at
// the server. The client's next request runs at that level, even on a connection that it has kept.
func TestNextTransactionAtAnotherLevel(t *testing.T) {
	t.Parallel()
	const level = "(SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID) = %d AND @@TRANCOUNT = %d"
	for name, tt := range map[string]struct {
		work string
		kept bool
	}{
		"released": {"SELECT 1", false},
		"pinned":   {"CREATE TABLE #t (a int)", true},
		"held":     {"SELECT @@ROWCOUNT", true},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, _, _ := startPrepared(t, 1, withHold(time.Hour))
			c, other := n.connect(credentials()), n.connect(credentials())
			next := func(how tds.TransMgrType, isolation byte) {
				t.Helper()
				was := c.Transaction
				r := runTransMgr(t, c, tds.TransMgr{Type: how, BeginNext: true, Isolation: isolation})
				if r.Err() != nil || c.Transaction == was || c.Transaction < 1<<63 {
					t.Fatalf("transaction %x after %x is not the node's: %v", c.Transaction, was, r.Err())
				}
				if !tt.kept {
					assertCondition(t, other, fmt.Sprintf(level, 2, 0))
				}
			}
			mustBegin(t, c)
			runSteps(t, c, tt.work)
			for i, isolation := range []byte{4, 1, 2, 3} {
				next([]tds.TransMgrType{tds.TMCommit, tds.TMRollback}[i%2], isolation)
				assertCondition(t, c, fmt.Sprintf(level, isolation, 1))
			}
			// The level persists after an empty transaction, and after a request that does not begin the
			// deferred transaction.
			next(tds.TMCommit, 1)
			next(tds.TMCommit, 0)
			query(t, c, "sp_datatype_info 12")
			assertCondition(t, c, fmt.Sprintf(level, 1, 1))
			next(tds.TMRollback, 4)
			runTransMgr(t, c, tds.TransMgr{Type: tds.TMCommit})
			assertCondition(t, c, fmt.Sprintf(level, 4, 0))
			// A commit that ends only a nested transaction sets the level too.
			mustBegin(t, c)
			query(t, c, "BEGIN TRANSACTION")
			runTransMgr(t, c, tds.TransMgr{Type: tds.TMCommit, BeginNext: true, Isolation: 3})
			assertCondition(t, c, fmt.Sprintf(level, 3, 2))
		}))
	}
}
