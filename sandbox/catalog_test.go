package sandbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox/tsql"
)

func catalogServer(t *testing.T, product Product) *Server {
	t.Helper()
	s, err := Start(Options{Product: product, Encryption: EncryptionOff, Databases: []string{"app", "other"}, Logins: map[string]Login{
		"owner": {}, "caller": {ExecuteOnly: true, HideTables: true}, "guest": {Master: tsql.MasterGuest}, "denied": {Master: tsql.MasterDenied},
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustClose(t, s) })
	return s
}

// outcome returns a query's single value, or its error number.
func outcome(ctx context.Context, db *sql.DB, query string) string {
	var got string
	err := db.QueryRowContext(ctx, query).Scan(&got)
	if e := (mssql.Error{}); errors.As(err, &e) {
		return fmt.Sprint("error ", e.Number)
	} else if err != nil {
		return err.Error()
	}
	return got
}

func execAll(t *testing.T, db *sql.DB, batches ...string) {
	t.Helper()
	for _, b := range batches {
		if _, err := db.Exec(b); err != nil {
			t.Fatalf("%s: %v", b, err)
		}
	}
}

func TestCatalogPermissions(t *testing.T) {
	t.Parallel()
	s, azure := catalogServer(t, SQLServer2022), catalogServer(t, AzureSQL)
	execAll(t, open(t, s, "owner", ""), "CREATE TABLE t (a int DEFAULT 1)", "CREATE TRIGGER g ON t AFTER INSERT AS RETURN", "CREATE PROCEDURE p AS RETURN", "CREATE TABLE master.dbo.m (a int)")
	const inMaster = "SELECT CONCAT(COUNT(*), HAS_PERMS_BY_NAME('[master]', 'DATABASE', 'VIEW DEFINITION'), HAS_PERMS_BY_NAME('app', 'DATABASE', 'VIEW DEFINITION')) FROM master.sys.objects"
	for _, c := range []struct {
		server            *Server
		user, query, want string
	}{
		{s, "owner", "SELECT COUNT(*) FROM sys.objects", "4"},
		{s, "caller", "SELECT STRING_AGG(name, ',') FROM sys.objects", "p"},
		{s, "owner", inMaster, "111"},
		{s, "guest", inMaster, "001"},
		{s, "denied", inMaster, "error 916"},
		{s, "denied", "USE master SELECT 1", "error 916"},
		{s, "denied", "SELECT HAS_DBACCESS('master')", "0"},
		{azure, "owner", inMaster, "error 40515"},
		{azure, "owner", "EXEC other.dbo.p", "error 40515"},
		{azure, "owner", "SELECT COUNT(*) FROM app.sys.objects, tempdb.sys.objects", "0"},
	} {
		if got := outcome(t.Context(), open(t, c.server, c.user, ""), c.query); got != c.want {
			t.Errorf("%s: %s: got %s, want %s", c.user, c.query, got, c.want)
		}
	}
}

func TestCatalogFaults(t *testing.T) {
	t.Parallel()
	s := catalogServer(t, SQLServer2022)
	db := open(t, s, "owner", "")
	const query = "SELECT COUNT(*) FROM other.sys.objects, other.sys.sql_modules"
	expect := func(query, want string) {
		t.Helper()
		if got := outcome(t.Context(), db, query); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
	all := s.SetCatalogFault(CatalogFault{Delay: time.Millisecond})
	locked := s.SetCatalogFault(CatalogFault{View: "sys.sql_modules", LockTimeout: true})
	expect(query, "error 1222")
	expect("SELECT COUNT(*) FROM sys.objects", "0")
	expect("SELECT 1", "1")
	if all.Queries() != 2 || locked.Queries() != 1 {
		t.Errorf("counted %d and %d statements, want 2 and 1", all.Queries(), locked.Queries())
	}
	locked.Release()

	blocked := s.SetCatalogFault(CatalogFault{Database: "other", Block: true})
	results := make(chan string, 2)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { results <- outcome(ctx, db, query) }()
	go func() { results <- outcome(t.Context(), db, query) }()
	testwait.Until(t, "two blocked statements", func() bool { return blocked.Waiting() == 2 })
	expect("SELECT COUNT(*) FROM sys.objects", "0")
	cancel()
	if got := <-results; got != context.Canceled.Error() {
		t.Errorf("canceled statement: %s", got)
	}
	testwait.Until(t, "one blocked statement", func() bool { return blocked.Waiting() == 1 })
	blocked.Release()
	if got := <-results; got != "0" {
		t.Errorf("released statement: %s", got)
	}
}

func TestChangesMoveModifyDate(t *testing.T) {
	t.Parallel()
	db := open(t, catalogServer(t, SQLServer2022), "owner", "")
	execAll(t, db, "CREATE TABLE t (a int)", "CREATE TRIGGER g ON t AFTER INSERT AS RETURN", "CREATE PROCEDURE p AS RETURN", "CREATE VIEW v AS SELECT 1 a", "CREATE SCHEMA s")
	value := func(of string) string { return outcome(t.Context(), db, "SELECT "+of+" FROM sys.objects") }
	const dates, identities = "CHECKSUM_AGG(CHECKSUM(object_id, modify_date))", "CHECKSUM_AGG(BINARY_CHECKSUM(object_id, create_date))"
	for _, change := range []string{
		"ALTER TABLE t ADD b int", "CREATE INDEX i ON t (a)", "ALTER VIEW v AS SELECT 2 a", "ALTER PROCEDURE p AS RETURN 1", "DISABLE TRIGGER g ON t",
		"EXEC sp_rename 'p', 'p2'", "EXEC sp_rename 'g', 'g2'", "EXEC sp_rename 't', 't2'", "ALTER SCHEMA s TRANSFER p2",
	} {
		testwait.Until(t, "the next tick of datetime", func() bool {
			return value("IIF(DATEDIFF(ms, MAX(modify_date), GETDATE()) > 4, 1, 0)") == "1"
		})
		before, objects := value(dates), value(identities)
		execAll(t, db, change)
		if value(dates) == before || value(identities) != objects {
			t.Errorf("%s: dates %s to %s, identities %s to %s", change, before, value(dates), objects, value(identities))
		}
	}
}
