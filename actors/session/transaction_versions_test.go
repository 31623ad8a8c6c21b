package session

import (
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// Without a catalog every user procedure pins, so a call that does not pin was recognized as a
// system procedure.
func TestVersionedSystemProcedures(t *testing.T) {
	t.Parallel()
	srv := newServer(t, sqlServer(answerAll))
	for name, system := range map[string]bool{
		"sp_columns_170": true, "SP_Columns_100": true, "master.dbo.sp_tablecollations_100": true,
		"sys.sp_tables_180": true, "[db].[sys].[sp_sproc_columns_2031]": true, "sys.sp_indexes_170_rowset": true,
		"sp_tables_180": false, "dbo.sp_columns_2024": false, "sys..sp_columns_2024": false, "sys.sp_columns_old": false,
		"sys.sp_executesql_170": false, "linked.db.sys.sp_columns_180": false,
	} {
		for _, rpc := range []bool{false, true} {
			n := startNode(t, srv.Addr(), func(o *setup) {
				transactionPooled(1)(o)
				o.transaction.Judge.Unseen = statement.PinUnseen
			})
			c := n.connect(credentials())
			if !rpc {
				query(t, c, "EXEC "+name+" 12")
			} else if err := c.RPC(tds.RPCHeader{Name: name}, intParam(nil, 12), 0); err != nil {
				t.Fatal(err)
			} else if _, err := c.Read(); err != nil {
				t.Fatal(err)
			}
			if got := pinReasons(n); (got == "") != system {
				t.Errorf("%s (RPC: %v) is pinned by %q", name, rpc, got)
			}
		}
	}
}

// A user procedure that is named like a versioned system procedure runs in the client's transaction.
func TestProcedureNamedLikeAVersionIsRolledBack(t *testing.T) {
	inVirtualTime(t, testProcedureNamedLikeAVersionIsRolledBack)
}

func testProcedureNamedLikeAVersionIsRolledBack(t *testing.T) {
	n, _, _ := startPrepared(t, 1)
	c := n.connect(credentials())
	query(t, c, "CREATE TABLE t (a int)")
	query(t, c, "CREATE PROCEDURE sp_datatype_info_180 @a int AS INSERT t VALUES (@a)")
	mustBegin(t, c)
	query(t, c, "EXEC sp_datatype_info_180 12")
	runTransMgr(t, c, tds.TransMgr{Type: tds.TMRollback})
	assertCondition(t, c, "NOT EXISTS (SELECT 1 FROM t)")
}
