package statement

import (
	"strings"
	"testing"
)

// noObjects is a Code that has listed a database without code, and has read nothing else.
type noObjects struct{ Unread }

func (noObjects) Names() *Names { return NewNames(nil, nil) }

func unreadWhere(v *Verdict, keep func(Reference) bool) string {
	var names []string
	for _, ref := range v.Unread() {
		if keep(ref) {
			names = append(names, ref.Database+"."+ref.Schema+"."+ref.Name)
		}
	}
	return strings.Join(names, " ")
}

func TestQueriedObjectsOfOtherDatabases(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT o.dbo.f(1), dbo.t.a FROM dbo.t JOIN [o]..v ON 1 = 1":      "o.dbo.f o..v",
		"SELECT a FROM t USE o SELECT dbo.f() FROM v":                     "o.dbo.f o..v",
		"EXEC ('SELECT 1 FROM o.s.v')":                                    "o.s.v",
		"SELECT 1 FROM t CROSS APPLY o.dbo.f(a)":                          "o.dbo.f",
		"SELECT 1 FROM master.dbo.mine, master..sysprocesses":             "master.dbo.mine",
		"SELECT 1 FROM tempdb..sysobjects, o.sys.tables, o..sysobjects":   "",
		"SELECT t.doc.value('.', 'int') FROM server.o.s.v":                "",
		"EXEC o.dbo.p CREATE TABLE o.dbo.t (a int) DROP TABLE o.dbo.t":    "",
		"SELECT 1 FROM master..spt_values, msdb.dbo.rds_fn_task_status()": "",
	} {
		v := Judge{Code: noObjects{}}.Batch(u16(text), true, Settings{})
		if got := unreadWhere(&v, func(ref Reference) bool { return ref.Queried }); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestStatementsThatFireDDLTriggers(t *testing.T) {
	const here = ".sys.(DDL)"
	for text, want := range map[string]string{
		"CREATE TABLE t (a int)": here, "SELECT a INTO t FROM u": here, "GRANT SELECT ON t TO u": here, "EXEC sp_rename 't', 'u'": here,
		"CREATE PROC p AS RETURN": here, "DROP TABLE #t, t": here, "ALTER TABLE #t ADD b int ALTER TABLE t DROP COLUMN a": here,
		"CREATE TABLE o.dbo.t (a int)": "o" + here + " " + here, "USE o DROP VIEW v": "o" + here,

		"CREATE TABLE #t (a int) CREATE INDEX i ON #t (a) DROP TABLE #t": "", "SELECT a INTO #t FROM u": "",
		"ALTER TABLE #t DROP COLUMN a, b": "", "ALTER TABLE #t ALTER COLUMN a bigint": "",
	} {
		v := Judge{Code: &fakeCode{}}.Batch(u16(text), true, Settings{})
		if got := unreadWhere(&v, func(ref Reference) bool { return ref.Name == DDLTable }); got != want || (v.Effects&Private != 0) != (want != "") {
			t.Errorf("%s: %q with effects %b, want %q", text, got, v.Effects, want)
		}
		if v = (Judge{Code: noObjects{}}).Batch(u16(text), true, Settings{}); want == here && len(v.Unread()) > 0 {
			t.Errorf("%s: waits for %v in a database without DDL triggers", text, v.Unread())
		}
	}
}

func TestChangesThatConcernTheSearch(t *testing.T) {
	for text, wantNamed := range map[string]bool{
		"CREATE VIEW v WITH ENCRYPTION AS SELECT 1 a": false, "CREATE VIEW v AS SELECT a FROM o.dbo.t": false, "CREATE SYNONYM s FOR o..t": false,
		"CREATE PROC p WITH ENCRYPTION AS RETURN": false, "ALTER TABLE t ADD b AS @@SPID": false,
		"CREATE VIEW dbo.v AS SELECT t.a, t.b FROM dbo.t": true, "CREATE PROC p AS SELECT a FROM o.dbo.t": true, "ALTER TABLE t ADD CHECK (a <> @@SPID)": true,
	} {
		v := Judge{Code: noObjects{}}.Batch(u16(text), true, Settings{})
		if objects, named := v.ChangedObjects(); named != wantNamed || named && len(objects) != 1 {
			t.Errorf("%s: changes %v, named %v", text, objects, named)
		}
	}
}
