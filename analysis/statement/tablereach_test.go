package statement

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/tds"
)

func reachingCode() Code {
	return newFakeCode(
		[2]string{"plain", "CREATE PROC plain AS UPDATE t SET a = OBJECT_NAME(@@PROCID)"},
		[2]string{"reads", "CREATE PROC reads AS SELECT a FROM #a, v"},
		[2]string{"caller", "CREATE PROC caller AS EXEC reads"},
		[2]string{"undoes", "CREATE PROC undoes AS IF @@ERROR <> 0 BEGIN ROLLBACK RETURN END DELETE #b"},
		[2]string{"dynamic", "CREATE PROC dynamic @n int AS DECLARE @q varchar(99) = 'SELECT ' + STR(@n) EXEC (@q)"})
}

// describeReach lists which of #a and #b are needed. A * marks a change, and a ! a use after a rollback.
func describeReach(v *Verdict) string {
	reach := ReachOf(v, new(State))
	if reach.Unknown {
		return "unknown"
	}
	var names []string
	for _, name := range []string{"#a", "#b"} {
		if reach.Named.Has(name) {
			names = append(names, name+map[bool]string{true: "*"}[reach.Changed.Has(name)]+map[bool]string{true: "!"}[reach.AfterRollback.Has(name)])
		}
	}
	return strings.Join(names, " ")
}

func TestWhichTablesARequestReaches(t *testing.T) {
	for want, texts := range map[string][]string{
		"": {
			"SELECT a FROM t WHERE b = 'order #a' -- #a", "SET NOCOUNT ON", "SELECT part#, object_id FROM sys.tables", "SELECT a FROM ##a, #c",
			"UPDATE t SET a = 1", "SELECT a FROM t WITH (UPDLOCK)", "BEGIN TRAN SAVE TRAN s", "DECLARE c CURSOR FOR SELECT a FROM t", "EXEC plain",
			"SELECT OBJECTPROPERTY(OBJECT_ID('dbo.t'), 'IsTable')", "EXEC sp_getapplock 'x', 'Shared'", "SELECT a FROM sys.dm_exec_sessions",
		},
		"#a": {
			"SELECT #a.a FROM #A", "SELECT a FROM [#a ]", `SELECT a FROM t, "#a"`, "SELECT a FROM tempdb..#a", "INSERT t SELECT a FROM #a",
			"IF OBJECT_ID('tempdb..#a') IS NULL PRINT 1", "SELECT IDENT_CURRENT(N'#a')", "EXEC ('SELECT a FROM #a')", "SELECT a FROM #a ROLLBACK",
			"IF 1 = 0 BEGIN ROLLBACK RETURN END SELECT a FROM #a", "SELECT a FROM #a GOTO done done: ROLLBACK",
		},
		"#a*": {
			"INSERT #a VALUES (1)", "INSERT TOP (1) INTO tempdb.dbo.#a SELECT 1", "UPDATE x SET a = 1 FROM #a x", "DELETE FROM #a", "TRUNCATE TABLE #a",
			"WITH c AS (SELECT a FROM #a) INSERT c VALUES (1)", "DELETE t OUTPUT deleted.a INTO #a", "DROP TABLE #a", "CREATE INDEX i ON #a (a)",
			"DECLARE c CURSOR FOR SELECT a FROM #a", "SELECT OBJECT_ID('tempdb..#a')", "EXEC caller", "CREATE TABLE #a (a int)",
		},
		"#a #b*":  {"SELECT a INTO #b FROM #a", "INSERT #b SELECT a FROM t JOIN #a ON 1 = 1"},
		"#a #b":   {"IF EXISTS (SELECT * FROM tempdb..sysobjects) PRINT 1", "SELECT a FROM #ä"},
		"#b*":     {"EXEC undoes"},
		"#a! #b*": {"EXEC undoes SELECT a FROM #a"},
		"#a*!":    {"ROLLBACK EXEC caller"},
		"#a!": {
			"ROLLBACK SELECT a FROM #a", "ROLLBACK TRAN s IF 1 = 0 RETURN SELECT a FROM #a", "WHILE 1 = 1 BEGIN SELECT a FROM #a ROLLBACK END",
			"again: SELECT a FROM #a ROLLBACK GOTO again", "BEGIN TRY ROLLBACK SELECT 1 / 0 RETURN END TRY BEGIN CATCH SELECT a FROM #a END CATCH",
		},
		"unknown": {
			"USE tempdb", "SELECT OBJECT_ID(name) FROM t", "SELECT col_length(a, b) FROM t", "SELECT IDENT_CURRENT('#' + @p)", "EXEC (@q)", "EXEC unread",
			"SELECT * FROM sys.dm_exec_describe_first_result_set(@p, NULL, 0)", "SELECT * FROM sys.dm_db_session_space_usage", "EXEC dynamic 1",
			"EXEC sp_columns @p", "EXEC sp_describe_first_result_set @p", "SELECT 'unterminated", "DBCC CHECKIDENT (@p)", "INSERT BULK t (a int)",
		},
	} {
		for _, text := range texts {
			j := cachingJudge(text)
			j.Code, j.FollowsTables = reachingCode(), true
			inFormsOf(j, text, func(form string, v *Verdict) {
				got, want := describeReach(v), want
				if text == "USE tempdb" && !strings.HasSuffix(form, "batch") { // it ends with its scope
					want = "#a #b"
				}
				if strings.Contains(form, "cursor") { // a cursor keeps its tables, and may write to all that it names
					got, want = strings.ReplaceAll(got, "*", ""), strings.ReplaceAll(want, "*", "")
					if strings.Contains(text, "sysobjects") && got == "unknown" { // the triggers of another database are not read
						return
					}
				}
				if got != want {
					t.Errorf("%s, as %s: %q, want %q", text, form, got, want)
				}
			})
		}
	}
}

func TestWhichUsesAfterARollbackCouldFailSilently(t *testing.T) {
	for want, texts := range map[string][]string{
		"": {
			"BEGIN TRY DELETE t END TRY BEGIN CATCH ROLLBACK INSERT #a VALUES (1) END CATCH", "DROP TABLE #a ROLLBACK SELECT a FROM #a",
			"ROLLBACK IF EXISTS (SELECT * FROM t JOIN #a ON 1 = 1) UPDATE #a SET a = 1", "ROLLBACK EXEC ('DELETE #a')", "OPEN k FETCH k ROLLBACK",
			"DROP TABLE #a EXEC (@q)",
		},
		"#a": {
			"ROLLBACK IF OBJECT_ID('tempdb..#a') IS NULL PRINT 1", "ROLLBACK DROP TABLE IF EXISTS #a", "ROLLBACK SELECT 1 AS a INTO #a",
			"ROLLBACK CREATE TABLE #a (a int)", "ROLLBACK TRUNCATE TABLE #a", "ROLLBACK EXEC ('DROP TABLE #a')",
			"ROLLBACK BEGIN TRY EXEC reads END TRY BEGIN CATCH END CATCH", "WHILE 1 = 1 BEGIN DROP TABLE #a ROLLBACK END",
		},
		TablesOfCursors: {"ROLLBACK OPEN k", "ROLLBACK TRAN s FETCH k", "EXEC undoes EXEC ('OPEN k')"},
	} {
		for _, text := range texts {
			v := Judge{Code: reachingCode(), FollowsTables: true}.Batch(u16(text), true, Settings{})
			if got, _ := ReachOf(&v, new(State)).SilentAfterRollback.Export(); strings.Join(got, " ") != want {
				t.Errorf("%s: %q, want %q", text, got, want)
			}
		}
	}
}

func TestWhichTablesACallReaches(t *testing.T) {
	j := Judge{Code: reachingCode(), FollowsTables: true}
	for name, test := range map[string]struct {
		verdict Verdict
		want    string
	}{
		"an incomplete text": {j.Batch(u16("SELECT a FROM t"), false, Settings{}), "unknown"},
		"an unknown handle":  {j.RPC(rpcOf(tds.ProcExecute, 1), true, Settings{}), "unknown"},
		"a catalog call":     {j.RPC(byName("sp_columns"), true, Settings{}), "unknown"},
		"no analysis":        {Judge{Blind: true, FollowsTables: true}.Batch(u16("SELECT 1"), true, Settings{}), "unknown"},
		"another judge":      {Judge{}.Batch(u16("SELECT 1"), true, Settings{}), "unknown"},
		"unseen triggers":    {Judge{FollowsTables: true}.Batch(u16("DELETE t"), true, Settings{}), "unknown"},
		"an unknown cursor":  {j.RPC(rpcOf(tds.ProcCursor, 1, 2), true, Settings{}), "unknown"},
		"sp_prepare":         {j.RPC(rpcOf(tds.ProcPrepare, 0, "", "DELETE #a", 1), true, Settings{}), "#a"},
		"a cursor":           {j.RPC(rpcOf(tds.ProcCursorOpen, 0, "SELECT a FROM #a"), true, Settings{}), "#a*"},
		"a cursor fetch":     {j.RPC(rpcOf(tds.ProcCursorFetch, 1), true, Settings{}), ""},
		"a procedure":        {j.RPC(byName("caller"), true, Settings{}), "#a*"},
	} {
		if got := describeReach(&test.verdict); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

func TestReachHasTheSourcesOfCalledCode(t *testing.T) {
	v := Judge{Code: reachingCode(), FollowsTables: true}.Batch(u16("DELETE s.t EXEC caller"), true, Settings{})
	reach := ReachOf(&v, new(State))
	want := []readonly.Object{{Access: readonly.Selects, Schema: AnyName, Name: "v"}, {Access: readonly.Selects, Schema: "s", Name: "t"}}
	if got := slices.Collect(reach.Sources()); !slices.Equal(got, want) {
		t.Errorf("the sources are %v", got)
	}
}

func TestCursorFiresTriggersOnlyWhenItWrites(t *testing.T) {
	j := Judge{Code: reachingCode(), FollowsTables: true}
	open := j.RPC(rpcOf(tds.ProcCursorOpen, 0, "SELECT a FROM s.t"), true, Settings{})
	call := j.RPC(rpcOf(tds.ProcCursorOpen, 0, "EXEC plain"), true, Settings{})
	write := j.RPC(rpcOf(tds.ProcCursor, 1, 2), true, Settings{})
	if got := []bool{MayFireTriggers(&open), MayFireTriggers(&call), MayFireTriggers(&write)}; !slices.Equal(got, []bool{false, true, true}) {
		t.Errorf("an open, the open of a procedure and a write may fire triggers: %v", got)
	}
	var st State
	st.useCursors(&open, Outcome{})
	reach := ReachOf(&write, &st)
	if got, want := slices.Collect(reach.Sources()), []readonly.Object{{Access: readonly.Selects, Schema: "s", Name: "t"}}; !slices.Equal(got, want) {
		t.Errorf("the sources of the write are %v", got)
	}
}

func TestWhichRequestsObstructARestore(t *testing.T) {
	for text, want := range map[string]bool{
		"SET IDENTITY_INSERT t ON": true, "SET NOEXEC ON": true, "SET ROWCOUNT 1": true, "EXECUTE AS USER = 'u'": true,
		"SET NOCOUNT ON": false, "CREATE TABLE #c (a int)": false, "DECLARE c CURSOR FOR SELECT 1": false, "SET CONTEXT_INFO 0x01": false,
	} {
		if v := (Judge{}).Batch(u16(text), true, Settings{}); MayObstructRestore(&v) != want {
			t.Errorf("%s: %t", text, !want)
		}
	}
}
