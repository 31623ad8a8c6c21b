package statement

import (
	"bytes"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/tds"
)

// describeUndo lists the targets, with a plus sign for readonly.Inserts, and the flags.
func describeUndo(u Undo) string {
	if u.Irreversible {
		return "irreversible"
	}
	var words []string
	for _, o := range u.Targets {
		words = append(words, map[readonly.Access]string{readonly.Inserts: "+"}[o.Access]+strings.TrimLeft(o.Database+"."+o.Schema+"."+o.Name, "."))
	}
	for i, set := range []bool{u.TempWrites, u.Partway, u.WaitsAfterCall} {
		if set {
			words = append(words, []string{"temp", "partway", "after-call"}[i])
		}
	}
	return strings.Join(words, " ")
}

var undoTexts = map[string]string{
	"": `SELECT a FROM t
SELECT a FROM t WITH (UPDLOCK, ROWLOCK) WHERE id = 1 SELECT b FROM u (HOLDLOCK)
SET NOCOUNT ON SET FMTONLY ON SELECT a FROM t SET FMTONLY OFF
SELECT LOG(a) FROM t OPTION (USE HINT ('x')) RAISERROR('x', 16, 1) WITH NOWAIT
DECLARE @t TABLE (a int) INSERT @t SELECT a FROM t UPDATE @t SET a = 1
DECLARE c CURSOR FOR SELECT a FROM t FOR UPDATE OPEN c FETCH c INTO @a CLOSE c DEALLOCATE c
SELECT a FROM t EXEC p 1
EXEC sp_columns 't'`,
	"t": `UPDATE t SET a = 1 WHERE id IN (SELECT id FROM u)
DELETE FROM t WHERE id = 1 SELECT @@ROWCOUNT
DELETE TOP (5) t OUTPUT deleted.a INTO @t
SELECT a FROM u WITH (UPDLOCK) IF @@ROWCOUNT = 1 UPDATE t SET a = 1
EXEC ('UPDATE t SET a = 1')`,
	"+t": `INSERT INTO t (a) SELECT a FROM u SELECT SCOPE_IDENTITY()
UPDATE t SET a = DEFAULT`,
	"d.s.t":        `UPDATE d.s.t SET a = 1`,
	"x t":          `UPDATE x SET a = 1 FROM t x`,
	"+t +log":      `DELETE t OUTPUT deleted.a INTO log`,
	"+t +u":        `MERGE t USING u ON 1 = 1 WHEN MATCHED THEN UPDATE SET a = 1 WHEN NOT MATCHED THEN INSERT VALUES (1);`,
	"after-call":   "EXEC p SELECT a FROM t\nWHILE 1 = 1 EXEC p",
	"partway":      `SET XACT_ABORT ON SELECT a FROM t`,
	"t after-call": `EXEC p UPDATE t SET a = 1`,
	"t u partway":  "UPDATE t SET a = 1 UPDATE u SET a = 1\nEXEC ('DELETE t') EXEC ('DELETE u')",
	"t partway": `UPDATE t SET a = 1; SELECT a FROM u
UPDATE t SET a = 1 EXEC p
WHILE @a > 0 DELETE TOP (1) t
EXEC ('DELETE t') SELECT a FROM u`,
	"irreversible": `UPDATE t SET a = 1 COMMIT
IF @@TRANCOUNT > 0 ROLLBACK SELECT a FROM t
BEGIN TRAN SELECT a FROM t
SAVE TRAN s
SELECT a FROM t WITH (UPDLOCK) EXEC ('COMMIT')
UPDATE t SET a = NEXT VALUE FOR s
UPDATE t SET a = 1 SELECT NEXT VALUE FOR s
UPDATE t SET a = 1 ALTER TABLE t ADD b int
CREATE TABLE #t (a int)
SELECT a INTO #t FROM t
SELECT a INTO u FROM t
CREATE INDEX i ON t (a)
CREATE VIEW v AS SELECT 1 AS a
DROP TABLE t
TRUNCATE TABLE t
UPDATE STATISTICS t
INSERT #t VALUES (1)
INSERT ##t VALUES (1)
DELETE t INSERT tempdb..##t VALUES (1)
WITH [@t] AS (SELECT a FROM t) DELETE @t
BULK INSERT t FROM 'f'
WRITETEXT t.a @p 'x'
UPDATE s.d.dbo.t SET a = 1
DELETE t SELECT a FROM OPENQUERY(s, 'x')
EXEC ('SELECT 1') AT s
EXEC (@sql)
EXEC @p
EXEC sp_executesql @sql
DELETE t EXEC xp_cmdshell 'x'
EXEC msdb.dbo.sp_send_dbmail
EXEC sp_sequence_get_range 's', 1
EXEC sp_getapplock 'r', 'Exclusive'
RAISERROR('x', 10, 1) WITH NOWAIT, LOG
DBCC CHECKIDENT (t)
KILL 51
EXECUTE AS USER = 'u'
USE d SELECT a FROM t
FETCH c
DECLARE c CURSOR FOR SELECT 1 OPEN SYMMETRIC KEY k DECRYPTION BY PASSWORD = 'p'
SET LOCK_TIMEOUT 5 SELECT a FROM t
SET NOCOUNT, IMPLICIT_TRANSACTIONS OFF DELETE t
SET ANSI_DEFAULTS OFF DELETE t
SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED SELECT a FROM t
DELETE t WAITFOR (RECEIVE * FROM q)
SELECT 'a`,
}

func TestUndoOfTexts(t *testing.T) {
	for want, texts := range undoTexts {
		for text := range strings.Lines(texts) {
			j := cachingJudge(text)
			inFormsOf(j, text, func(string, *Verdict) {}) // fills the caches, which must not be used
			inFormsOf(j.ForUndo(), text, func(form string, v *Verdict) {
				if got := describeUndo(UndoOf(v)); got != want {
					t.Errorf("%s, %s: %q, want %q", strings.TrimSpace(text), form, got, want)
				}
			})
		}
	}
}

func TestUndoOfCalls(t *testing.T) {
	calls := func(all ...[]byte) []byte { return bytes.Join(all, []byte{tds.RPCBatchFlag}) }
	for want, bodies := range map[string][][]byte{
		"": {
			rpcOf(tds.ProcPrepare, 0, "", "DELETE t"), rpcOf(tds.ProcCursorOpen, 0, "SELECT a FROM t", 1, 2), byName("p"),
			rpcOf(tds.ProcCursorPrepare, 0, "", "SELECT a FROM t", 1), calls(rpcOf(tds.ProcUnprepare, 1), executeSQL("SELECT a FROM t", "")),
		},
		"t partway":    {calls(executeSQL("DELETE t", ""), byName("p")), calls(executeSQL("DELETE t", ""), executeSQL("SELECT a FROM u", ""))},
		"t after-call": {calls(byName("p"), executeSQL("DELETE t", ""))},
		"irreversible": {
			rpcOf(tds.ProcExecute, 1), rpcOf(tds.ProcCursorExecute, 1, 0, 1, 1), rpcOf(tds.ProcCursorFetch, 1, 2), rpcOf(tds.ProcCursor, 1, 33),
			rpcOf(tds.ProcCursor, 1, 40), rpcOf(tds.ProcCursorClose, 1), byName("sp_reset_connection"), byName("xp_cmdshell"), byName("s.d.dbo.p"),
			calls(executeSQL("DELETE t", ""), executeSQL("COMMIT", "")),
		},
	} {
		for i, body := range bodies {
			v := Judge{}.ForUndo().RPC(body, true, Settings{})
			if got := describeUndo(UndoOf(&v)); got != want {
				t.Errorf("call %d: %q, want %q", i, got, want)
			}
		}
	}
}

func TestUndoOfModules(t *testing.T) {
	for body, want := range map[string]string{
		"CREATE TABLE #w (a int IDENTITY) INSERT #w SELECT a FROM t SELECT a FROM #w DROP TABLE #w": "",
		"SELECT a INTO #w FROM t UPDATE w SET a = 1 FROM #w w SELECT a FROM t":                      "",
		"SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED SELECT a FROM t":                          "",
		"CREATE TABLE #w (a int) INSERT #w SELECT a FROM u UPDATE t SET a = 1":                      "t temp",
		"INSERT #callers VALUES (1)":                     "temp",
		"IF UPDATE(a) UPDATE t SET b = 1":                "a t", // the search for triggers takes a for a table
		"UPDATE #w SET a = 1 FROM t AS #w":               "irreversible",
		"CREATE TABLE #w (a int) CREATE TABLE u (a int)": "irreversible",
		"BEGIN TRAN DELETE t COMMIT":                     "irreversible",
	} {
		if _, u := FootprintAndUndoOf("CREATE PROC p AS "+body, true); describeUndo(u) != want {
			t.Errorf("%s: %q, want %q", body, describeUndo(u), want)
		}
	}
}

func TestUndoNeedsItsOwnCompleteAnalysis(t *testing.T) {
	text := u16("SELECT a FROM t ")
	for name, v := range map[string]Verdict{
		"another analyzer": Judge{Code: Unread{}, FullFootprint: true}.Batch(text, true, Settings{}),
		"a part":           Judge{}.ForUndo().Batch(text, false, Settings{}),
		"a blind analyzer": Judge{Blind: true}.ForUndo().Batch(text, true, Settings{}),
	} {
		if !UndoOf(&v).Irreversible {
			t.Errorf("%s: reversible", name)
		}
	}
}
