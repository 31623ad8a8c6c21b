package tsql

import (
	"context"
	"strings"
	"testing"
)

// expect runs a batch and checks that its output contains want. Errors are allowed only
// if want is an error.
func expect(t *testing.T, s *Session, sql, want string) {
	t.Helper()
	got := run(t, s, sql)
	if !strings.Contains(got, want) || failure.MatchString(got) != strings.HasPrefix(want, "error") {
		t.Errorf("%s: want %q, got\n%s", sql, want, got)
	}
}

func TestDatabaseAdministration(t *testing.T) {
	s := testSession(t, testEngine(t), 51)
	const state = "SELECT CONCAT(state_desc, HAS_DBACCESS(name)) FROM sys.databases WHERE name = 'other'"
	for _, step := range [][2]string{
		{"CREATE TABLE a (id int IDENTITY PRIMARY KEY) CREATE TABLE b (a int REFERENCES a (id))"},
		{"CREATE PROC p AS INSERT a DEFAULT VALUES INSERT b VALUES (@@IDENTITY) SELECT CONCAT(DB_NAME(), SUM(a)) FROM b"},
		{"EXEC p BACKUP DATABASE app TO DISK = 'x' EXEC p", "app3"},
		{"RESTORE DATABASE app FROM DISK = 'x'", "error 3101"},
		{"RESTORE DATABASE other FROM DISK = 'y'", "error 3201"},
		{"RESTORE DATABASE other FROM DISK = 'x' WITH REPLACE, NORECOVERY " + state, "RESTORING0"},
		{"EXEC other.dbo.p", "error 927"},
		{"RESTORE DATABASE other WITH RECOVERY EXEC other.dbo.p", "other3"},
		{"ALTER DATABASE other SET OFFLINE " + state, "OFFLINE0"},
		{"SELECT name FROM other.sys.objects", "error 942"},
		{"USE other", "error 942"},
		{"ALTER DATABASE other SET ONLINE " + state, "ONLINE1"},
		{"ALTER DATABASE other MODIFY NAME = app", "error 1801"},
		{"ALTER DATABASE other MODIFY NAME = third EXEC third.dbo.p", "third6"},
		{"EXEC other.dbo.p", "error 2812"},
		{"DROP DATABASE third RESTORE DATABASE other FROM DISK = 'x' EXEC other.dbo.p", "other3"},
		{"DENY VIEW DEFINITION TO sa SELECT CONCAT('<', definition, HAS_PERMS_BY_NAME('app', 'DATABASE', 'VIEW DEFINITION')) FROM sys.sql_modules", "<0"},
		{"SELECT definition FROM other.sys.sql_modules", "CREATE"},
		{"GRANT VIEW DEFINITION TO sa SELECT definition FROM sys.sql_modules", "CREATE"},
	} {
		expect(t, s, step[0], step[1])
	}
}

func TestSchemaLocks(t *testing.T) {
	e := testEngine(t)
	e.opts.SchemaLocks = true
	migration, reader := testSession(t, e, 51), testSession(t, e, 52)
	for _, sql := range []string{
		"CREATE TABLE a (n int) CREATE TABLE b (n int)", "CREATE PROC p AS SELECT 'old'", "CREATE PROC q AS SELECT 'free'",
		"BEGIN TRAN", "ALTER PROC p AS SELECT 'new'", "ALTER TABLE a ADD CONSTRAINT d DEFAULT 0 FOR n", "EXEC p",
	} {
		expect(t, migration, sql, "")
	}
	const modules = "SELECT m.definition FROM sys.objects o LEFT JOIN sys.sql_modules m ON m.object_id = o.object_id"
	for _, step := range [][2]string{
		{"SET LOCK_TIMEOUT 0 INSERT b VALUES (1) SELECT name FROM sys.default_constraints"},
		{modules + " WHERE o.name = 'q'", "free"},
		{modules, "error 1222"},
		{"SELECT 1 FROM sys.default_constraints WHERE definition LIKE '%x%'", "error 1222"},
		{"SELECT OBJECT_DEFINITION(OBJECT_ID('p'))", "error 1222"},
		{"EXEC p", "error 1222"},
	} {
		expect(t, reader, step[0], step[1])
	}
	// The transaction ends after the reader's rows have been generated.
	e.SetCatalogHook(func(context.Context, []CatalogRead) error {
		migration.rollbackAll()
		return nil
	})
	expect(t, reader, modules, "old")
}
