package sandbox

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// These tests expect the behavior that recordings and reports of SQL Server show.

// formatResponse prints a response: DONE, PROC (DONEPROC) and IN (DONEINPROC) with
// status/command/count in hexadecimal, and rows in brackets.
func formatResponse(ts []token) string {
	dones := map[tds.Token]string{tds.TokenDone: "DONE", tds.TokenDoneProc: "PROC", tds.TokenDoneInProc: "IN"}
	var words []string
	for _, tk := range ts {
		switch {
		case dones[tk.kind] != "":
			words = append(words, fmt.Sprintf("%s:%x/%x/%x", dones[tk.kind], uint16(tk.done.Status), tk.done.CurCmd, tk.done.Count))
		case tk.row != nil:
			words = append(words, fmt.Sprint(tk.row))
		case tk.kind == tds.TokenError:
			words = append(words, fmt.Sprint("ERR:", tk.msg.Number))
		case tk.kind == tds.TokenInfo:
			words = append(words, fmt.Sprint("INFO:", tk.msg.Number))
		case tk.kind == tds.TokenEnvChange:
			words = append(words, fmt.Sprintf("ENV:%d", tk.env.Type))
		case tk.kind == tds.TokenReturnStatus:
			words = append(words, fmt.Sprint("RET:", tk.status))
		case tk.kind == tds.TokenReturnValue:
			words = append(words, "OUT")
		}
	}
	return strings.Join(words, " ")
}

// formatRows prints the rows and errors of a response.
func formatRows(ts []token) string {
	var kept []token
	for _, tk := range ts {
		if tk.row != nil || tk.kind == tds.TokenError {
			kept = append(kept, tk)
		}
	}
	return formatResponse(kept)
}

func executeSQL(text string, more ...tsql.Param) []byte {
	return rpc("", tds.ProcExecuteSQL, append([]tsql.Param{param("", nvType, text)}, more...)...)
}

func evidenceServer(t *testing.T) *Server {
	t.Helper()
	s := start(t, Options{Databases: []string{"app1", "app2"}})
	c := connect(t, s, tds.Login7{})
	for _, sql := range []string{
		"CREATE TABLE t (id int IDENTITY(100, 1), v int) CREATE TABLE k (id int PRIMARY KEY) CREATE TABLE audit (id int) INSERT k VALUES (1)",
		"CREATE TRIGGER g ON t AFTER INSERT AS SET NOCOUNT ON INSERT audit VALUES (1)",
		"CREATE PROC raises AS RAISERROR('x', 16, 1) SELECT 2",
		"CREATE PROC duplicate AS INSERT k VALUES (1)",
		"CREATE PROC quiet AS SET NOCOUNT ON DECLARE @n int SET @n = 3 UPDATE k SET id = id SELECT @n RETURN 7",
	} {
		if e := find(c.batch(sql), tds.TokenError); e != nil {
			t.Fatalf("%s: %v", sql, e)
		}
	}
	return s
}

func TestStatementTokens(t *testing.T) {
	s := evidenceServer(t)
	for _, tc := range []struct{ sql, want string }{
		{"USE app2", "ENV:1 INFO:5701 ENV:7 DONE:0/e2/0"},
		{"USE app1", "ENV:1 INFO:5701 ENV:7 DONE:0/e2/0"},
		{"SELECT 1/0 SELECT 2", "ERR:8134 DONE:3/c1/0 [2] DONE:10/c1/1"},
		{"UPDATE k SET id = id/0", "ERR:8134 INFO:3621 DONE:2/c5/0"},
		{"SELECT 1 SELECT a FROM missing SELECT 2", "[1] DONE:11/c1/1 ERR:208 DONE:2/fd/0"},
		{"SET XACT_ABORT ON BEGIN TRAN SELECT 1/0", "DONE:1/b9/0 ENV:8 DONE:1/d4/0 ERR:8134 ENV:10 DONE:2/fd/0"},
		{"SET NOCOUNT ON UPDATE k SET id = id SET NOCOUNT OFF", "DONE:1/b9/0 DONE:1/c5/1 DONE:0/ba/0"},
		{"SET DATEFORMAT dmy", "DONE:0/f9/0"},
		{"DECLARE @x int SET @x = 1", "DONE:10/c1/1"},
		{"CREATE TABLE #t (a int) SELECT id INTO #u FROM k DROP TABLE #u", "DONE:1/c6/0 DONE:11/c2/1 DONE:0/c7/0"},
		{"EXEC raises", "ERR:50000 IN:3/f6/0 [2] IN:11/c1/1 RET:-6 PROC:0/e0/0"},
		{"EXEC quiet SELECT 1", "[3] IN:1/c1/1 RET:7 PROC:1/e0/0 [1] DONE:10/c1/1"},
		{"EXEC ('SELECT 1')", "[1] IN:11/c1/1 RET:0 PROC:0/e0/0"},
		{"EXEC sp_unprepare 9", "ERR:8179 RET:8179 PROC:2/e0/0"},
		{"EXEC ('THROW 50001, ''x'', 1') SELECT 1", "ERR:50001 DONE:2/fd/0"},
	} {
		if got := formatResponse(connect(t, s, tds.Login7{}).batch(tc.sql)); got != tc.want {
			t.Errorf("%s:\n got %s\nwant %s", tc.sql, got, tc.want)
		}
	}
}

func TestRPCTokens(t *testing.T) {
	s := evidenceServer(t)
	output := []tsql.Param{param("", nvType, "@o int OUTPUT"), {Name: "@o", Type: intType, Output: true}}
	for name, tc := range map[string]struct {
		calls [][]byte
		want  string
	}{
		"compile error":         {[][]byte{executeSQL("SELECT a FROM missing")}, "ERR:208 RET:208 PROC:2/e0/0"},
		"last statement fails":  {[][]byte{executeSQL("SET @o = 1 SELECT 1/0", output...)}, "IN:11/c1/1 ERR:8134 IN:3/c1/0 RET:8134 OUT PROC:0/e0/0"},
		"first statement fails": {[][]byte{executeSQL("SELECT 1/0 SELECT 2")}, "ERR:8134 IN:3/c1/0 [2] IN:11/c1/1 RET:0 PROC:0/e0/0"},
		"THROW":                 {[][]byte{executeSQL("THROW 50001, 'x', 1")}, "ERR:50001 PROC:2/e0/0"},
		"procedure":             {[][]byte{rpc("raises", 0)}, "ERR:50000 IN:3/f6/0 [2] IN:11/c1/1 RET:-6 PROC:0/e0/0"},
		"later calls run": {
			[][]byte{executeSQL("EXEC duplicate"), executeSQL("SELECT a FROM missing"), executeSQL("SELECT 1")},
			"ERR:2627 INFO:3621 IN:3/c3/0 IN:1/e0/0 RET:0 PROC:81/e0/0 ERR:208 RET:208 PROC:83/e0/0 [1] IN:11/c1/1 RET:0 PROC:0/e0/0",
		},
	} {
		if got := formatResponse(connect(t, s, tds.Login7{}).call(tc.calls...)); got != tc.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, tc.want)
		}
	}
}

func TestWhatOutlastsAnRPC(t *testing.T) {
	s := evidenceServer(t)
	declared := []tsql.Param{param("", nvType, "@p int"), param("@p", intType, int64(1))}
	for _, tc := range []struct {
		before     string
		call       []byte
		look, want string
	}{
		{"", executeSQL("USE app2"), "SELECT DB_NAME()", "[app2]"},
		{"", executeSQL("USE app2", declared...), "SELECT DB_NAME()", "[app1]"},
		{"", executeSQL("EXEC sp_executesql N'USE app2'"), "SELECT DB_NAME()", "[app1]"},
		{"", executeSQL("BEGIN TRAN"), "SELECT @@TRANCOUNT", "ERR:266[1]"},
		{"SET IMPLICIT_TRANSACTIONS ON", executeSQL("DELETE k WHERE id = 0"), "SELECT @@TRANCOUNT ROLLBACK", "[1]"},
		{"SET LOCK_TIMEOUT 7", rpc("sp_reset_connection", 0), "SELECT @@LOCK_TIMEOUT", "[-1]"},
		{"SET LOCK_TIMEOUT 7", executeSQL("EXEC sp_reset_connection"), "SELECT @@LOCK_TIMEOUT", "ERR:208[7]"},
	} {
		c := connect(t, s, tds.Login7{})
		c.batch(tc.before)
		if got := formatRows(c.call(tc.call)) + formatRows(c.batch(tc.look)); got != tc.want {
			t.Errorf("%q, then %s: %s, want %s", tc.before, tc.look, got, tc.want)
		}
	}
}

func TestHandleIsBoundToItsContext(t *testing.T) {
	s := evidenceServer(t)
	for change, want := range map[string]string{
		"USE app2": "ERR:586", "SET ANSI_NULLS OFF": "ERR:586", "SET QUOTED_IDENTIFIER OFF": "ERR:586",
		"USE app2 USE app1": "[1]", "SET ANSI_NULLS, NOCOUNT ON": "[1]",
	} {
		c := connect(t, s, tds.Login7{OptionFlags2: tds.LoginODBC})
		c.call(rpc("", tds.ProcPrepare, tsql.Param{Type: intType, Output: true}, param("", nvType, ""), param("", nvType, "SELECT 1")))
		c.batch(change)
		handle := param("", intType, int64(1))
		if got := formatRows(c.call(rpc("", tds.ProcExecute, handle), rpc("", tds.ProcUnprepare, handle))); got != want {
			t.Errorf("after %s: %s, want %s", change, got, want)
		}
	}
}

func TestIdentityValues(t *testing.T) {
	c := connect(t, evidenceServer(t), tds.Login7{})
	const read = " SELECT CAST(@@IDENTITY AS varchar(40))"
	for _, step := range []struct{ sql, want string }{
		{"INSERT t VALUES (1)" + read, "[100]"}, // the table's trigger inserts into a table without an identity column
		{"INSERT k VALUES (2)" + read, "[<nil>]"},
		{"DECLARE @i TABLE (n numeric(38, 0) IDENTITY(-99999999999999999999999, 2)) INSERT @i DEFAULT VALUES INSERT @i DEFAULT VALUES" + read, "[-99999999999999999999997]"},
		{"CREATE TABLE wide (n numeric(38, 0) IDENTITY(100000000000000000000, 1))", "ERR:40517"},
	} {
		if got := formatRows(c.batch(step.sql)); got != step.want {
			t.Errorf("%s: %s, want %s", step.sql, got, step.want)
		}
	}
}

func TestBulkLoadThatFails(t *testing.T) {
	c := connect(t, evidenceServer(t), tds.Login7{})
	c.batch("INSERT BULK k (id int)")
	data := append(tds.AppendColMetadata(nil, []tds.Column{{Name: "id", Type: intType}}, c.version), byte(tds.TokenRow))
	data, _ = appendValue(data, &intType, int64(1))
	c.send(tds.PacketBulkLoad, 0, tds.Done{}.Append(data, c.version))
	if got := formatResponse(c.readResponse()); got != "ERR:2627 INFO:3621 DONE:2/f0/0" {
		t.Errorf("duplicate row: %s", got)
	}
	c.batch("INSERT BULK k (id int)")
	for _, want := range []string{"DONE:22/fd/0", "DONE:20/fd/0"} {
		c.attention()
		if got := formatResponse(c.readResponse()); got != want {
			t.Errorf("attention: %s, want %s", got, want)
		}
	}
}
