package statement

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func changedBy(v Verdict) string {
	return fmt.Sprintf("%q", slices.Sorted(slices.Values(v.ChangedDatabases())))
}

func TestChangedDatabases(t *testing.T) {
	j := Judge{Code: newFakeCode(
		[2]string{"migrate", "CREATE PROC migrate AS EXEC ('ALTER PROCEDURE p AS RETURN')"},
		[2]string{"deploy", "CREATE PROC deploy AS EXEC migrate"},
		[2]string{"refresh", "CREATE PROC refresh AS RESTORE DATABASE a"},
		[2]string{"scratch", "CREATE PROC scratch AS CREATE TABLE #t (a int) DROP TABLE #t"},
	)}
	many := ""
	for i := range maxChanged + 1 {
		many += fmt.Sprintf("EXEC d%d..sp_rename 'a', 'b' ", i)
	}
	const none, own, other = `[]`, `[""]`, `["other"]`
	for text, want := range map[string]string{
		"SELECT 1 UPDATE t SET a = 1":                                        none,
		"CREATE TABLE #t (a int) CREATE INDEX i ON #t (a)":                   none,
		"DROP TABLE IF EXISTS #t":                                            none,
		"EXEC scratch":                                                       none,
		"SELECT 'DROP PROCEDURE p' -- ALTER VIEW v":                          none,
		"ALTER PROCEDURE p AS RETURN":                                        own,
		"CREATE OR ALTER TRIGGER g ON t AFTER INSERT AS RETURN":              own,
		"DROP PROCEDURE p DROP VIEW v":                                       own,
		"CREATE SYNONYM s FOR dbo.p":                                         own,
		"ALTER SCHEMA s TRANSFER dbo.p":                                      own,
		"ALTER TABLE t ADD b int DEFAULT @@SPID":                             own,
		"GRANT VIEW DEFINITION TO u":                                         own,
		"EXEC sp_rename 'p', 'q'":                                            own,
		"EXEC ('DROP PROCEDURE p')":                                          own,
		"EXEC migrate":                                                       own,
		"EXEC deploy":                                                        own,
		"EXEC other.dbo.migrate":                                             other,
		"USE other EXEC migrate":                                             other,
		"USE other DROP PROCEDURE p":                                         other,
		"EXEC ('USE other DROP PROCEDURE p')":                                other,
		"EXEC other.sys.sp_executesql N'DROP PROCEDURE p'":                   other,
		"EXEC other..sp_executesql N'ALTER TABLE t ADD b int'":               other,
		"EXEC other.sys.sp_rename 'p', 'q'":                                  other,
		"USE other EXEC sp_rename 'p', 'q'":                                  other,
		"DROP PROCEDURE p USE other DROP PROCEDURE p":                        `["" "other"]`,
		"ALTER TABLE t ADD b int USE other SELECT 1":                         own,
		"ALTER TABLE other.dbo.t ADD b int":                                  `["" "other"]`,
		"DROP TABLE [other]..t":                                              `["" "other"]`,
		"USE other DROP SYNONYM s USE third ALTER SCHEMA s TRANSFER p":       `["other" "third"]`,
		"RESTORE DATABASE other FROM DISK = 'f' WITH REPLACE, STATS = 5":     other,
		"RESTORE LOG [other] WITH RECOVERY":                                  other,
		"EXEC ('RESTORE DATABASE other')":                                    other,
		"RESTORE HEADERONLY FROM DISK = 'f' BACKUP DATABASE a TO DISK = 'f'": none,
		"RESTORE DATABASE @name FROM DISK = 'f'":                             `["*"]`,
		"EXEC refresh":                                                       `["*"]`,
		"ALTER DATABASE a MODIFY NAME = b":                                   `["" "a" "b"]`,
		"ALTER DATABASE CURRENT MODIFY NAME = b":                             `["" "b"]`,
		"ALTER DATABASE a MODIFY FILE (NAME = f)":                            `["" "a"]`,
		"ALTER DATABASE a SET ONLINE":                                        `["" "a"]`,
		"DROP DATABASE IF EXISTS a, b":                                       `["" "a" "b"]`,
		"CREATE DATABASE a ON (FILENAME = 'f') FOR ATTACH":                   `["" "a"]`,
		"GRANT CREATE DATABASE TO u":                                         own,
		"EXEC sp_renamedb 'a', 'b'":                                          `["*"]`,
		"EXEC sp_rename 'a', 'b', 'database'":                                `["" "*"]`,
		many:                                                                 `["*"]`,
	} {
		if got := changedBy(j.Batch(u16(text), true, Settings{})); got != want {
			t.Errorf("%.80s: changes %s, want %s", text, got, want)
		}
	}
	for _, c := range []struct {
		body []byte
		want string
	}{
		{executeSQL("SELECT 1", ""), none},
		{executeSQL("DROP PROCEDURE p", ""), own},
		{nvarchar(byName("other.sys.sp_executesql"), "", "DROP PROCEDURE p"), other},
		{nvarchar(nvarchar(byName("sp_rename"), "", "p"), "", "q"), own},
		{nvarchar(nvarchar(byName("other..sp_rename"), "", "p"), "", "q"), other},
		{byName("sp_attach_db"), `["*"]`},
		{byName("migrate"), own},
		{byName("other.dbo.migrate"), other},
	} {
		if got := changedBy(j.RPC(c.body, true, Settings{})); got != c.want {
			t.Errorf("%q: changes %s, want %s", c.body, got, c.want)
		}
	}
}

func TestLeavesState(t *testing.T) {
	const open = "OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c "
	for _, c := range []struct {
		body          string
		silenced      ReasonSet
		after, failed bool
	}{
		{"SET NOCOUNT ON CREATE TABLE #t (a int)", 0, false, false},
		{open, 0, true, true},
		{open, 1 << OpenKey, false, false},
		{open + "SELECT 1 / a FROM t CLOSE SYMMETRIC KEY k", 0, false, true},
		{"SET CONTEXT_INFO 0x01", 0, true, true},
		{"EXEC unknown", 0, true, true},
		{"EXEC unknown", 1 << UnseenCode, false, false},
	} {
		m := Judge{Code: newFakeCode()}.Module("CREATE PROC p AS " + c.body)
		if after, failed := m.leavesState(false, c.silenced), m.leavesState(true, c.silenced); after != c.after || failed != c.failed {
			t.Errorf("%s, silenced %b: leaves state %v, and after an error %v", c.body, c.silenced, after, failed)
		}
	}
}

// Wrapping any batch in a module definition removes all of its effects.
func TestDefinitionsRunNothing(t *testing.T) {
	parts := []string{
		"UPDATE t SET a = 1", "INSERT other.dbo.t VALUES (1)", "IF @@ROWCOUNT = 0", "SELECT @@ERROR, @@IDENTITY", "SELECT SCOPE_IDENTITY()",
		"SELECT HOST_NAME(), @@SPID", "SELECT RAND(1)", "SELECT 1 a INTO ##t", "EXEC q", "EXEC (@sql)", "USE other", "SET NOCOUNT ON",
		"BEGIN TRAN", "ROLLBACK", "DROP TABLE other.dbo.t", "RESTORE DATABASE other", "SELECT CONTEXT_INFO()", "WHILE @@FETCH_STATUS = 0",
		"BEGIN", "END", ";", "(", ")", "again:", "GRANT SELECT TO u", "CREATE TABLE #t (a int)", "SELECT * FROM dbo.f()",
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, j := range []Judge{{}, {Code: Unread{}}, {Code: newFakeCode()}} {
		for _, header := range []string{"CREATE PROC p AS", "CREATE OR ALTER PROCEDURE dbo.p @a int AS", "ALTER TRIGGER g ON t AFTER INSERT AS", "CREATE VIEW v AS", "CREATE FUNCTION f() RETURNS int AS"} {
			want := j.Batch(u16(header), true, Settings{})
			if len(want.Unread()) > 0 || want.NamesObjects() || !want.Harmless() {
				t.Errorf("%s: %+v", header, want)
			}
			for range 200 {
				text := header
				for range 1 + random.IntN(8) {
					text += " " + parts[random.IntN(len(parts))]
				}
				got := j.Batch(u16(text), true, Settings{})
				got.unnamedChange = want.unnamedChange // this depends on the body; see TestChangedObjects
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("%s:\n got %+v\nwant %+v", text, got, want)
				}
			}
		}
	}
}

// leavesState reports whether the module may leave session state behind. It ignores state whose
// pin reason is silenced. Set failed if an error may have interrupted the module.
func (m *Module) leavesState(failed bool, silenced ReasonSet) bool {
	return m.setsContextInfo || len(m.unread) > 0 && !silenced.Has(UnseenCode) || slices.ContainsFunc(m.changes, func(c change) bool {
		return (c.acquisitions > 0 || c.transient && failed) && !silenced.Has(c.reason)
	})
}
