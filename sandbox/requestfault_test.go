package sandbox

import (
	"strings"
	"testing"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

func TestRequestFaultAffectsChosenRequests(t *testing.T) {
	s := start(t, Options{})
	c := connect(t, s, tds.Login7{})
	chosen := func(text string) bool { return strings.Contains(text, "7") }
	fault := s.SetRequestFault(RequestFault{Match: chosen, Skip: 1, Times: 1, Error: 1105})
	for i, text := range []string{"SELECT 7", "SELECT 1", "SELECT 7", "SELECT 7"} {
		if failed := find(c.batch(text), tds.TokenError) != nil; failed != (i == 2) {
			t.Errorf("request %d failed: %v", i, failed)
		}
	}
	if n := fault.Requests(); n != 1 {
		t.Errorf("%d requests were affected, want 1", n)
	}
	blocked := s.SetRequestFault(RequestFault{Times: 1, Block: true, Rewrite: func(string) string { return "PRINT 1" }})
	c.sendBatch("SELECT 1", 0)
	waitFor(t, "the blocked request", func() bool { return blocked.Waiting() == 1 })
	blocked.Release()
	if response := c.readResponse(); find(response, tds.TokenInfo) == nil {
		t.Errorf("the text was not rewritten: %v", response)
	}
	s.SetRequestFault(RequestFault{Disconnect: true})
	c.sendBatch("SELECT 1", 0)
	c.expectEOF()
}

func TestRequestFaultChangesBulkRows(t *testing.T) {
	s := start(t, Options{})
	db := open(t, s, "sa", "")
	db.SetMaxOpenConns(1)
	execAll(t, db, "CREATE TABLE t (n int)")
	s.SetRequestFault(RequestFault{ChangeRow: func(row []tsql.Value) bool {
		if row[0] == int64(1) {
			row[0] = int64(100)
		}
		return row[0] != int64(2)
	}})
	tx, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	load, err := tx.PrepareContext(t.Context(), mssql.CopyIn("t", mssql.BulkOptions{}, "n"))
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, load)
	for _, row := range [][]any{{1}, {2}, {3}, nil} {
		if _, err = load.ExecContext(t.Context(), row...); err != nil {
			t.Fatal(err)
		}
	}
	if err = tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if got := outcome(t.Context(), db, "SELECT SUM(n) FROM t"); got != "103" {
		t.Errorf("the sum is %s, want 103", got)
	}
}

func TestCatalogFaultHidesColumnsAndRows(t *testing.T) {
	s := start(t, Options{})
	db := open(t, s, "sa", "")
	execAll(t, db, "CREATE TABLE t (n int IDENTITY)")
	const query = "SELECT CONCAT(COUNT(*), COUNT(name), MAX(is_identity + 0)) FROM sys.columns"
	for want, fault := range map[string]CatalogFault{
		"111": {View: "sys.objects", HideRows: true},
		"100": {View: "sys.columns", HideColumns: []string{"name", "is_identity"}},
		"00":  {View: "sys.columns", HideRows: true},
	} {
		active := s.SetCatalogFault(fault)
		if got := outcome(t.Context(), db, query); got != want {
			t.Errorf("%+v: got %s, want %s", fault, got, want)
		}
		active.Release()
	}
}
