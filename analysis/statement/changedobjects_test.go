package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

type codeWithNames struct {
	Unread
	names *Names
}

func (c codeWithNames) Names() *Names { return c.names }

func TestChangedObjects(t *testing.T) {
	j := Judge{Code: codeWithNames{names: NewNames(nil, nil).WithBackendUses(map[string]BackendUse{"who": BySPID}).WithLoginValues(LoginAppName)}}
	long := strings.Repeat("SELECT 1 ", 2*maxTokens)
	for want, texts := range map[string][]string{
		"": {
			"CREATE TABLE s.t (a int PRIMARY KEY, host_name bit DEFAULT 0, who decimal(9, 2) DEFAULT (0.5), d date DEFAULT GETDATE())",
			"CREATE TABLE t (a int REFERENCES s.p (a) ON DELETE NO ACTION) SELECT dbo.f(1) AS a",
			"CREATE UNIQUE CLUSTERED INDEX i ON s.t (a) DROP INDEX i ON t ALTER INDEX ALL ON t REBUILD",
			"ALTER TABLE t ADD CONSTRAINT d DEFAULT 0 FOR a ALTER TABLE t ALTER COLUMN a bigint",
			"SELECT TOP 0 a AS b INTO s.t FROM u",
			"CREATE TABLE #t (a int DEFAULT @@SPID) CREATE TABLE t (a int)",
		},
		"-s.t": {
			"DROP TABLE s.t", "DROP TABLE IF EXISTS #a, [s].[t];", "EXEC ('DROP TABLE other.s.t')", "ALTER TABLE s.t DROP COLUMN a",
			"IF OBJECT_ID('s.t') IS NOT NULL DROP TABLE s.t CREATE TABLE s.t (a int)",
		},
		"-.a .b": {"DROP TABLE db..a DROP VIEW b"},
		"s.t": {
			"CREATE TABLE s.t (a int DEFAULT dbo.f(1))", "CREATE TABLE s.t (a int, b AS a)", "ALTER TABLE s.t ADD load int DEFAULT @@spid",
			"CREATE TABLE s.t (a sysname DEFAULT APP_NAME())", "CREATE TABLE c (a int REFERENCES s.t (a) ON UPDATE CASCADE)",
			"ALTER TABLE c ADD FOREIGN KEY (a) REFERENCES s.t ON UPDATE NO ACTION ON DELETE SET NULL",
			"CREATE TRIGGER s.g ON s.t AFTER INSERT AS DROP TABLE u", "CREATE OR ALTER PROC s.t AS " + long + "SELECT APP_NAME() FROM who",
			"ALTER VIEW s.t AS SELECT 1 a", "CREATE SYNONYM s.t FOR u", "DROP FUNCTION s.t",
		},
		"unnamed": {
			"DROP TRIGGER g", "DISABLE TRIGGER g ON t", "ALTER TABLE t ENABLE TRIGGER g", "EXEC sp_rename 'a', 'b'", "DROP DATABASE d",
			"CREATE TABLE t (a int) GRANT SELECT ON t TO u", "DROP TABLE t ALTER SCHEMA s TRANSFER u", "CREATE EXTERNAL TABLE t (a int)",
			"CREATE TRIGGER g ON DATABASE FOR CREATE_TABLE AS RETURN", "EXEC ('CREATE TABLE t (' + @columns + ')')",
			"CREATE PROC p AS " + long + "SELECT HOST_NAME()", "CREATE PROC p AS EXEC ('SELECT Host_Name()')", "CREATE VIEW v AS SELECT @@SPID a",
			"CREATE VIEW v AS SELECT a FROM who", "CREATE SYNONYM y FOR who", "CREATE TABLE t (a int DEFAULT dbo.who())",
			"DROP TABLE", "CREATE",
		},
	} {
		for _, text := range texts {
			v := j.Batch(tds.AppendUTF16(nil, text), true, Settings{})
			objects, named := v.ChangedObjects()
			var got []string
			for _, o := range objects {
				got = append(got, map[bool]string{true: "-"}[o.Removes]+o.Schema+"."+o.Name)
			}
			if !named {
				got = []string{"unnamed"}
			}
			if strings.Join(got, " ") != want || len(v.ChangedDatabases()) == 0 {
				t.Errorf("%.120s: %q in %q, want %q", text, got, v.ChangedDatabases(), want)
			}
		}
	}
}
