package statement

import (
	"cmp"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// fakeCode is a Code that looks up modules by name. Triggers are named "on TABLE".
type fakeCode struct {
	modules map[string]*Module
	names   *Names
}

func (s *fakeCode) Procedure(n ObjectName) *Module { return s.modules[tds.DecodeUTF16(n.Name)] }
func (s *fakeCode) Names() *Names                  { return s.names }

func (s *fakeCode) Triggers(n ObjectName) (all *Module) {
	if n.Queried {
		return cmp.Or(s.modules["query "+tds.DecodeUTF16(n.Name)], Nothing())
	}
	if string(n.Name) != anyName || s.modules == nil {
		return s.modules["on "+tds.DecodeUTF16(n.Name)]
	}
	all = Nothing()
	for name, m := range s.modules {
		if strings.HasPrefix(name, "on ") {
			all = Join(all, m)
		}
	}
	return all
}

// newFakeCode analyzes definitions, each of which may call the earlier ones.
func newFakeCode(definitions ...[2]string) *fakeCode {
	s := &fakeCode{map[string]*Module{}, NewNames(nil, nil)}
	var tables []string
	for _, d := range definitions {
		s.modules[d[0]] = Judge{Code: s}.Module(d[1])
		if t, ok := strings.CutPrefix(d[0], "on "); ok {
			tables = append(tables, t)
			s.names = NewNames(tables, []string{"other"})
		}
	}
	return s
}

// A procedure pins its caller exactly if it leaves session state.
func TestModules(t *testing.T) {
	const head = "CREATE PROCEDURE dbo.p @a int = 1, @b AS nvarchar(20) OUTPUT WITH EXECUTE AS OWNER AS\n"
	for _, c := range []struct{ definition, want string }{
		{head + "SET NOCOUNT ON SELECT * FROM t WHERE a = @a", ""},
		{head + "BEGIN SET XACT_ABORT ON CREATE TABLE #t (a int) INSERT #t EXEC('SELECT 1') DROP TABLE #t END", ""},
		{head + "OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c", "open_key symmetric key k"},
		{head + "IF @a = 1 RETURN OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c SELECT 1 CLOSE SYMMETRIC KEY k", ""},
		{head + "OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c IF @a = 1 RETURN CLOSE SYMMETRIC KEY k", "open_key symmetric key k"},
		{head + "BEGIN TRY OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c SELECT 1/0 CLOSE ALL SYMMETRIC KEYS END TRY BEGIN CATCH END CATCH", "open_key symmetric key k"},
		{head + "EXECUTE AS USER = 'u' SELECT 1", ""},
		{head + "SET CONTEXT_INFO 0x0A", "SET CONTEXT_INFO 0x0A"},
		{head + "SET CONTEXT_INFO @a", "unknown CONTEXT_INFO"},
		{head + "EXEC sp_set_session_context N'tenant', @a", "session_context tenant"},
		{head + "EXEC sp_getapplock 'r', 'Exclusive', 'Session'", "app_lock r"},
		{head + "EXEC sp_getapplock 'r', 'Exclusive', 'Session' IF @@ROWCOUNT > 0 THROW 50000, 'x', 1 EXEC sp_releaseapplock 'r', 'Session'", ""},
		{head + "SELECT 1 INTO ##g", "global_temp ##g"},
		{head + `IF @a IS NULL RETURN 1
DECLARE c CURSOR FOR SELECT a FROM t
OPEN c FETCH NEXT FROM c INTO @a
WHILE @@FETCH_STATUS = 0 BEGIN
	IF @a = 7 BREAK
	IF @a = 8 BEGIN FETCH NEXT FROM c INTO @a CONTINUE END
	UPDATE t SET a = 1 WHERE CURRENT OF c
	FETCH NEXT FROM c INTO @a
END
CLOSE c DEALLOCATE c`, ""},
		{head + "WHILE 1 = 1 BEGIN DECLARE c CURSOR FOR SELECT 1 IF @a = 1 BREAK DEALLOCATE c END", "cursor c"},
		{head + "IF @a = 1 BEGIN DECLARE c CURSOR FOR SELECT 1 OPEN c DEALLOCATE c END", ""},
		{head + "DECLARE @s nvarchar(max) = N'SELECT * FROM t WHERE 1 = 1' IF @a = 1 SET @s += N' AND a = @a' EXEC sp_executesql @s, N'@a int', @a", ""},
		{head + "DECLARE @s nvarchar(max) = 'OPEN SYMMETRIC KEY ' + @b + ' DECRYPTION BY CERTIFICATE c' EXEC (@s)", "open_key"},
		{head + "DECLARE @s nvarchar(max) = 'SET CONTEXT_INFO ' + @b EXEC (@s)", "unknown CONTEXT_INFO"},
		{head + "EXEC (@b)", "unseen_code dynamic SQL"},
		{head + "EXEC @b", "unseen_code EXEC @procedure"},
		{head + "EXEC far.db.dbo.q", "unseen_code EXEC"},
		{head + "EXEC inner_open", "open_key symmetric key k"},
		{head + "EXEC never_read", "unseen_code never_read"},
		{"CREATE FUNCTION dbo.f (@a int) RETURNS int AS BEGIN RETURN @a END", ""},
		{"CREATE FUNCTION dbo.f (@a int) RETURNS @t TABLE (a int) BEGIN INSERT @t VALUES (1) RETURN END", ""},
		{"CREATE OR ALTER TRIGGER dbo.g ON dbo.t AFTER INSERT, UPDATE AS IF UPDATE(a) SET CONTEXT_INFO 0x01", "unknown CONTEXT_INFO"},
	} {
		s := newFakeCode([2]string{"inner_open", "CREATE PROC inner_open AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c"}, [2]string{"p", c.definition})
		v := Judge{Code: s}.Batch(u16("EXEC dbo.p 1"), true, Settings{})
		if got := formatVerdict(&v, 0); got != c.want {
			t.Errorf("%s\n got: %s\nwant: %s", c.definition, got, c.want)
		}
	}
}

// The analysis of a text includes the stored code that it runs, in execution order.
func TestTextsWithStoredCode(t *testing.T) {
	s := newFakeCode(
		[2]string{"OpenKeys", "CREATE PROC OpenKeys AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c"},
		[2]string{"CloseKeys", "CREATE PROC CloseKeys AS CLOSE ALL SYMMETRIC KEYS"},
		[2]string{"quiet", "CREATE PROC quiet AS SELECT 1"},
		[2]string{"on marked", "CREATE TRIGGER g ON marked AFTER INSERT AS SET CONTEXT_INFO 0x01"},
		[2]string{"writer", "CREATE PROC writer AS INSERT dbo.marked VALUES (1)"},
		[2]string{"on chained", "CREATE TRIGGER g ON chained AFTER INSERT AS EXEC writer"},
	)
	j := Judge{Code: s}
	table(t, 0, []row{
		{"EXEC quiet", ""},
		{"OpenKeys", "open_key symmetric key k"},
		{"EXEC app.dbo.[OpenKeys] SELECT 1 EXEC CloseKeys", ""},
		{"EXEC CloseKeys EXEC OpenKeys", "open_key symmetric key k"},
		{"EXEC OpenKeys IF 1 = 1 EXEC CloseKeys", "open_key symmetric key k"},
		{"{call dbo.OpenKeys}", "open_key symmetric key k"},
		{"EXEC ('EXEC OpenKeys')", "open_key symmetric key k"},
		{"EXEC unknown_one", "unseen_code unknown_one"},
		{"EXEC sp_of_mine", "unseen_code sp_of_mine"},
		{"SELECT * FROM marked", ""},
		{"INSERT t VALUES (1)", ""},
		{"INSERT marked VALUES (1)", "unknown CONTEXT_INFO"},
		// A different spelling of the name needs its own lookup.
		{"INSERT INTO app.dbo.[Marked] (a) VALUES (1)", "unseen_code Marked"},
		{"DELETE x FROM dbo.marked AS x", "unknown CONTEXT_INFO"},
		{"WITH c AS (SELECT * FROM marked) UPDATE c SET a = 1", "unknown CONTEXT_INFO"},
		{"EXEC writer", "unknown CONTEXT_INFO"},
		{"INSERT chained VALUES (1)", "unknown CONTEXT_INFO"},
		{"INSERT other.dbo.t VALUES (1)", "unseen_code t"},
		{"DECLARE @s nvarchar(99) = N'EXEC OpenKeys' EXEC (@s)", "open_key symmetric key k"},
	}, func(text string) Verdict { return j.Batch(u16(text), true, Settings{}) })
	v := j.Batch(u16("EXEC a.b.c INSERT other..t VALUES (1)"), true, Settings{})
	want := []Reference{{Database: "a", Schema: "b", Name: "c"}, {Triggers: true, Database: "other", Name: "t"}}
	if got := v.Unread(); len(got) != 2 || got[0] != want[0] || got[1] != want[1] {
		t.Errorf("unread: %v", got)
	}
}

// DDL triggers are not read, and statements that may fire them are marked.
func TestTriggersOfDDL(t *testing.T) {
	j := Judge{Code: newFakeCode()}
	for text, want := range map[string]bool{
		"CREATE TABLE t (a int)":                          true,
		"ALTER TABLE dbo.t ADD b int SELECT 1":            true,
		"DROP TABLE t CREATE TABLE #t (a int)":            true,
		"GRANT SELECT ON t TO u":                          true,
		"EXEC ('DROP VIEW v')":                            true,
		"CREATE TABLE #t (a int) DROP TABLE IF EXISTS #t": false,
		"DROP TABLE #t, t":                                true,
		"DROP TABLE t, #t":                                true,
		"DROP TABLE #t, #u SELECT a, b FROM #v":           false,
		"EXEC sp_addrolemember 'r', 'u'":                  true,
		"EXEC sp_rename 'dbo.t', 'u'":                     true,
		"EXEC sp_help 't'":                                false,
		"CREATE INDEX i ON #t (a)":                        false,
		"DROP TABLE tempdb..[#t]":                         false,
		"SELECT 1 AS a INTO t":                            true, "SELECT 1 AS a INTO #t": false,
	} {
		if v := j.Batch(u16(text), true, Settings{}); v.Effects&Private != 0 != want {
			t.Errorf("%s: want %v", text, want)
		}
	}
	for _, name := range []string{"sp_adduser", "sp_rename"} {
		if v := j.RPC(tds.RPCHeader{Name: name}.Append(nil), true, Settings{}); v.Effects&Private == 0 {
			t.Errorf("a call of %s fires no triggers", name)
		}
	}
}

// A statement need not fire a table's trigger, so the trigger's release may not have run.
func TestTriggerDoesNotEndAPin(t *testing.T) {
	j := Judge{Code: newFakeCode(
		[2]string{"on t", "CREATE TRIGGER x ON t AFTER DELETE AS CLOSE SYMMETRIC KEY k"},
		[2]string{"p", "CREATE PROCEDURE p AS CLOSE SYMMETRIC KEY k"},
	)}
	for text, want := range map[string]bool{"UPDATE t SET a = 1": true, "EXEC p": false} {
		var st State
		v := j.Batch(u16("OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c; "+text), true, st.Settings)
		st.Apply(&v, Outcome{})
		if st.Pinned() != want {
			t.Errorf("%s: pins %q", text, pinsOf(&st))
		}
	}
}

// The cache of stored code keeps one copy of modules that are the Same.
func TestModulesDifferByTheirLoginValues(t *testing.T) {
	code := newFakeCode(
		[2]string{"host", "CREATE PROCEDURE host AS SELECT HOST_NAME()"},
		[2]string{"app", "CREATE PROCEDURE app AS SELECT APP_NAME()"},
		[2]string{"process", "CREATE PROCEDURE process AS SELECT HOST_ID()"},
		[2]string{"none", "CREATE PROCEDURE none AS SELECT 1"},
	)
	for a, m := range code.modules {
		for b, o := range code.modules {
			if m.Same(o) != (a == b) {
				t.Errorf("%s and %s: Same is %t", a, b, m.Same(o))
			}
		}
	}
}
