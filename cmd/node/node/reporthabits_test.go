package node_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// This file has the traffic of TestReportMakesTheDecisionsOfTransactionPooling.

var habitSchema = []string{
	"CREATE TABLE goods (id int PRIMARY KEY, n int) INSERT goods VALUES (1, 1), (2, 2) CREATE TABLE notes (id int IDENTITY, n int)",
	"CREATE TYPE dbo.ids AS TABLE (id int)",
	"CREATE VIEW dbo.reserved AS SELECT id FROM goods WITH (UPDLOCK)",
	"CREATE PROCEDURE dbo.list AS SELECT n FROM goods",
	"CREATE PROCEDURE dbo.tally @ids dbo.ids READONLY AS SELECT COUNT(*) FROM @ids",
	"CREATE PROCEDURE dbo.take @r nvarchar(255) AS EXEC sp_getapplock @r, 'Shared', 'Session'",
	"CREATE PROCEDURE dbo.hidden WITH ENCRYPTION AS SET NOCOUNT ON",
}

const (
	readGoods    = "SELECT n FROM goods"
	duplicateKey = " INSERT goods VALUES (1, 1) "
)

func padded(text string) string { return "/* " + strings.Repeat(".", 40000) + " */ " + text }

func stateHabits() []habit {
	return []habit{
		{name: "objects", run: func(c *habitClient) {
			c.batch("CREATE TABLE #t (a int CHECK (a > 0))", "temp_table")
			c.batch("DECLARE c CURSOR FOR "+readGoods, "cursor temp_table")
			c.batch("DEALLOCATE c", "temp_table")
			c.batch("IF OBJECT_ID('tempdb..#t') IS NOT NULL DROP TABLE #t", holdsNothing)
			c.batch("IF OBJECT_ID('tempdb..#t') IS NULL CREATE TABLE #t (a int CHECK (a > 0))", "temp_table")
			c.failing(duplicateKey+"DROP TABLE #t", holdsNothing)
			c.failing("CREATE TABLE #t (a int) SELECT FROM", holdsNothing)
			c.batch(padded("CREATE TABLE #t (a int) SELECT OBJECT_ID('tempdb..#t')"), "temp_table")
			c.answered(c.Batch(readGoods, tds.StatusReset))
			c.holds(holdsNothing)
		}},
		{name: "saved tables", run: func(c *habitClient) {
			c.answered(c.Batch("CREATE TABLE #t (a int) INSERT #t VALUES (1)", 0))
			for range 4 { // a client that always needs its tables keeps a connection that nobody else wants
				testwait.Pause(c.t.Context(), time.Second)
				c.answered(c.Batch("SELECT 1", 0))
			}
			c.batch(readGoods, holdsNothing)
			c.batch("DECLARE c CURSOR FOR SELECT a FROM #t", "cursor temp_table")
			c.batch("DEALLOCATE c", holdsNothing)
			c.batch("SET IMPLICIT_TRANSACTIONS ON", holdsNothing)
			c.batch("SELECT a FROM #t", holdsNothing)
			c.batch("COMMIT SET IMPLICIT_TRANSACTIONS OFF", holdsNothing)
			c.batch("DROP TABLE #t", holdsNothing)
		}},
		{name: "a query of tempdb's catalog", run: func(c *habitClient) {
			c.answered(c.Batch("CREATE TABLE #t (a int)", 0))
			c.batch("SELECT name FROM tempdb.sys.objects", "temp_table")
			c.batch("DROP TABLE #t", holdsNothing)
		}},
		{name: "saving turned off", pins: configs.Pins{Raise: []string{"temp_table"}}, run: func(c *habitClient) {
			c.batch("CREATE TABLE #t (a int)", "temp_table")
			c.batch("DROP TABLE #t", holdsNothing)
		}},
		{name: "options", run: func(c *habitClient) {
			c.batch("SET LOCK_TIMEOUT 500", holdsNothing)
			c.failing("SET NOCOUNT ON"+duplicateKey, holdsNothing)
			c.batch("DECLARE @v int = 1 + 1 EXEC sp_set_session_context 'k', @v", holdsNothing)
			c.batch("SET IDENTITY_INSERT notes ON", "identity_insert")
			c.batch("SET IDENTITY_INSERT notes OFF", holdsNothing)
			c.batch("DECLARE @n int = 2 + 3 SET ROWCOUNT @n", "set_option")
			c.batch("SET ROWCOUNT 0", holdsNothing)
		}},
		{name: "procedures", run: func(c *habitClient) {
			c.batch("EXEC dbo.list -- EXEC dbo.hidden", holdsNothing)
			c.batch("EXEC dbo.take 'a'", "app_lock")
			c.batch("EXEC sp_releaseapplock 'a', 'Session'", holdsNothing)
			c.batch("EXEC dbo.hidden", "unseen_code")
		}},
		{name: "impersonation", run: func(c *habitClient) {
			c.batch("EXECUTE AS USER = 'clerk'", "execute_as")
			c.answered(c.Batch("EXEC list", 0))
			c.batch("REVERT", holdsNothing)
			c.failing("EXECUTE AS USER = 'clerk'"+duplicateKey+"REVERT", holdsNothing)
		}},
		{name: "session identity", run: func(c *habitClient) {
			c.batch("SELECT @@SPID", holdsNothing)
			c.batch("SELECT login_time FROM sys.dm_exec_sessions WHERE session_id = @@SPID", "spid")
		}},
		{name: "cancel", run: func(c *habitClient) {
			c.batch("CREATE TABLE #t (a int CHECK (a > 0))", "temp_table")
			c.answered(c.Attention())
			c.batch("DROP TABLE #t", holdsNothing)
		}},
	}
}

// idList returns a table-valued parameter of type dbo.ids (MS-TDS 2.2.5.5.5).
func idList(rows uint32) []byte {
	b := slices.Concat([]byte{0, 0, 0xF3, 0, 3}, tds.AppendUTF16(nil, "dbo"), []byte{3}, tds.AppendUTF16(nil, "ids"), []byte{1, 0, 0, 0, 0, 0, 1, 0, 0x26, 4, 0, 0})
	for i := range rows {
		b = binary.LittleEndian.AppendUint32(append(b, 1, 4), i)
	}
	return append(b, 0)
}

func handleHabits() []habit {
	const static, readOnly, next, info = int32(8), int32(1), int32(2), int32(0x100)
	return []habit{
		{name: "prepared", run: func(c *habitClient) {
			lock := c.call(tds.ProcPrepare, 0, nil, "", "EXEC sp_getapplock 'a', 'Shared', 'Session'")
			c.holds(holdsNothing)
			c.call(tds.ProcExecute, 0, lock)
			c.holds("app_lock")
			c.call(tds.ProcPrepExec, 0, nil, "", "EXEC sp_releaseapplock 'a', 'Session'")
			c.holds(holdsNothing)
			c.batch(fmt.Sprint("EXEC sp_unprepare ", lock), holdsNothing)
			c.batch("DECLARE @h int EXEC sp_prepare @h OUTPUT, N'', N'SELECT 1'", "prepared_statement")
		}},
		{name: "long statement", run: func(c *habitClient) {
			c.call(tds.ProcUnprepare, 0, c.call(tds.ProcPrepExec, 0, nil, "", padded(readGoods)))
			c.holds(holdsNothing)
		}},
		{name: "many handles", modern: true, run: func(c *habitClient) {
			prepare, arguments := tds.RPCHeader{ProcID: tds.ProcPrepare}, rpcArguments(nil, "", "SELECT 1")
			further := slices.Concat(prepare.Append([]byte{0xFF}), arguments)
			for range 10 {
				c.answered(c.RPC(prepare, slices.Concat(arguments, slices.Repeat(further, 420)), 0))
				c.holds(holdsNothing)
			}
		}},
		{name: "large table parameter", modern: true, run: func(c *habitClient) {
			c.answered(c.RPC(tds.RPCHeader{Name: "dbo.tally"}, idList(12000), 0))
			c.holds(holdsNothing)
		}},
		{name: "two calls per fetch", run: func(c *habitClient) {
			cursor := c.call(tds.ProcCursorOpen, 0, nil, readGoods, static, readOnly, nil)
			c.holds("cursor")
			fetch, separator := tds.RPCHeader{ProcID: tds.ProcCursorFetch}, []byte{0xFF}
			if c.Version == tds.V71 {
				separator = []byte{0x80}
			}
			c.answered(c.RPC(fetch, slices.Concat(rpcArguments(cursor, next, int32(1), int32(9)), fetch.Append(separator), rpcArguments(cursor, info, nil, nil)), 0))
			c.holds("cursor")
			c.call(tds.ProcCursorClose, 0, cursor)
			c.holds(holdsNothing)
		}},
	}
}

func policyHabits() []habit {
	return []habit{
		{name: "silenced", pins: configs.Pins{Silence: []string{"temp_table", "unseen_code", "spid"}}, run: func(c *habitClient) {
			c.batch("CREATE TABLE #t (a int)", holdsNothing)
			c.batch("EXEC dbo.hidden", holdsNothing)
			c.batch("INSERT notes (n) VALUES (@@SPID)", holdsNothing)
			c.batch("EXEC dbo.take 'a'", "app_lock")
		}},
		{name: "raised", pins: configs.Pins{Raise: []string{"prepared_statement", "set_option", "spid", "unseen_code"}}, run: func(c *habitClient) {
			c.batch(readGoods, holdsNothing)
			c.call(tds.ProcPrepare, 0, nil, "", readGoods)
			c.holds("prepared_statement")
			c.batch("SET LOCK_TIMEOUT 500", "prepared_statement set_option")
			c.batch("SELECT @@SPID", "prepared_statement set_option spid")
			c.batch("EXEC dbo.list", "prepared_statement set_option spid unseen_code")
		}},
		{name: "raised transaction", pins: configs.Pins{Raise: []string{"transaction"}}, run: func(c *habitClient) {
			c.batch("SET IMPLICIT_TRANSACTIONS ON", holdsNothing)
			c.batch(readGoods, holdsTransaction)
			c.keepsTransaction(readonly.Disabled)
			c.batch("COMMIT", holdsNothing)
		}},
	}
}

// browseAndEdit is the work of a program with autocommit off. commit ends its transaction.
func browseAndEdit(c *habitClient, commit func()) {
	for _, step := range []struct {
		text     string
		obstacle readonly.Obstacle
	}{{"UPDATE goods SET n = 3", readonly.Writes}, {"SELECT id FROM dbo.reserved", readonly.LockHint}, {"SELECT 1 FROM sys.objects WHERE object_id = @@SPID", readonly.SessionID}} {
		c.batch(readGoods, holdsNothing)
		c.batch(step.text, holdsTransaction)
		c.batch(readGoods, holdsTransaction)
		c.keepsTransaction(step.obstacle)
		commit()
	}
	c.batch("EXEC dbo.list", holdsNothing)
	c.call(tds.ProcExecute, 0, c.call(tds.ProcPrepExec, 0, nil, "", readGoods))
	c.holds(holdsNothing)
	commit()
	c.answered(c.Batch("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", 0))
	c.batch(readGoods, holdsTransaction)
	c.keepsTransaction(readonly.Isolation)
	commit()
}

func transactionHabits() []habit {
	return []habit{
		{name: "transaction manager", modern: true, run: func(c *habitClient) {
			c.answered(c.TransMgr(tds.TransMgr{Type: tds.TMBegin}))
			c.holds(holdsNothing)
			browseAndEdit(c, func() {
				c.answered(c.TransMgr(tds.TransMgr{Type: tds.TMCommit, BeginNext: true}))
				c.holds(holdsNothing)
			})
		}},
		{name: "BEGIN as text", library: "DB-Library", run: func(c *habitClient) {
			c.batch("BEGIN TRAN", holdsNothing)
			browseAndEdit(c, func() { c.batch("IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION", holdsNothing) })
		}},
		{name: "application's BEGIN", run: func(c *habitClient) {
			c.batch("BEGIN TRAN work", holdsNothing)
			browseAndEdit(c, func() {
				c.batch("COMMIT TRAN work", holdsNothing)
				c.batch("BEGIN TRAN work", holdsNothing)
			})
		}},
		{name: "implicit transactions", run: func(c *habitClient) {
			c.batch("SET IMPLICIT_TRANSACTIONS ON", holdsNothing)
			browseAndEdit(c, func() { c.batch("IF @@TRANCOUNT > 0 COMMIT TRAN", holdsNothing) })
		}},
		{name: "explicit transactions", run: func(c *habitClient) {
			c.batch("BEGIN TRAN "+readGoods, holdsTransaction)
			c.keepsTransaction(readonly.NotDeferred)
			c.batch("BEGIN TRAN", holdsTransaction)
			c.batch("COMMIT", holdsTransaction)
			c.answered(c.Batch("CREATE TABLE #t (a int)", 0))
			c.batch("ROLLBACK", holdsNothing)
		}},
	}
}
