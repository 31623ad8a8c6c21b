package storedcode

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

func (e *emulator) newQueryFunc(executeOnly bool) queryFunc {
	run := e.login(executeOnly)
	return func(q Query) ([]string, error) { return run(Batch(q)) }
}

// The objects get their dates from virtual time, except for the procedure "future", whose real date is
// far later.
func TestStampOnTheEmulator(t *testing.T) {
	t.Parallel()
	e := newEmulator(t, "CREATE PROC future AS RETURN", "CREATE SCHEMA s")
	ask := e.newQueryFunc(false)
	synctest.Test(t, func(t *testing.T) {
		e.exec("CREATE PROC a AS RETURN", "CREATE PROC b AS SELECT 1", "CREATE TABLE t (a int)", "CREATE TRIGGER g ON t AFTER INSERT AS RETURN")
		stamp := func() *database {
			advanceTime(time.Second)
			d, err := readStamp(ask, "db", exactTables)
			if err != nil || !d.hasReliableStamp() || !d.canViewDefinitions {
				t.Fatalf("%+v: %v", d, err)
			}
			return d
		}
		for _, c := range []struct {
			sql     string
			changes bool
		}{
			{"ALTER PROC a AS SELECT 2", true},
			{"EXEC sp_rename 'a', 'c' EXEC sp_rename 'b', 'a' EXEC sp_rename 'c', 'b'", true},
			{"ALTER SCHEMA s TRANSFER dbo.a", true},
			{"EXEC sp_rename 't', 'u'", true},
			{"DROP PROC b", true},
			{"CREATE TABLE plain (a int)", false},
			{"INSERT plain VALUES (1) DROP TABLE plain", false},
		} {
			before := stamp()
			e.exec(c.sql)
			if stamp().same(before) == c.changes {
				t.Errorf("%s: the stamp changes: %v", c.sql, !c.changes)
			}
		}
		if d := stamp(); !d.severalSchemas || !d.names.Has(utf16Of("u")) || d.names.Has(utf16Of("t")) {
			t.Errorf("names after the changes: %+v", d)
		}
		e.exec("ALTER PROC s.a AS RETURN")
		if d, err := readStamp(ask, "db", noTables); err != nil || d.hasReliableStamp() {
			t.Errorf("right after a change: %+v, %v", d, err)
		}
	})
}

func TestQueriesOnTheEmulator(t *testing.T) {
	t.Parallel()
	long := "CREATE PROC [it's] AS /*" + strings.Repeat("x", 10_000) + "*/ RETURN"
	e := newEmulator(t, long, "CREATE TABLE t (a int)", "CREATE TRIGGER g ON t AFTER INSERT AS RETURN",
		"CREATE VIEW who AS SELECT APP_NAME() a", "CREATE VIEW outside AS SELECT a FROM who", "CREATE VIEW plain AS SELECT a FROM t")
	ask := e.newQueryFunc(false)
	rows, err := ask(definitionsQuery("db", []*node{
		{lookup: newLookup(statement.Reference{Name: "IT'S"}, "dbo")},
		{lookup: newLookup(statement.Reference{Name: "absent"}, "")},
		{lookup: newLookup(statement.Reference{Triggers: true, Schema: "dbo", Name: "t"}, "")},
	}, false, allParts))
	found, ok := parseDefinitions(rows, 3)
	if !ok || len(found[0]) != 1 || len(strings.Fields(found[0][0].version)) != 4 {
		t.Fatalf("definitions: %.100v, %v", found, err)
	}
	want := [][]definition{{{"P", true, "dbo", "", long, found[0][0].version, ""}}, nil, {{"TR", true, "dbo", "g", "CREATE TRIGGER g ON t AFTER INSERT AS RETURN", "", ""}}}
	if !ok || fmt.Sprint(found) != fmt.Sprint(want) {
		t.Errorf("definitions: %.100v, %v", found, err)
	}
	var f searchResult
	err = f.searchText(ask, "db", false, searchQuery("db", true, false))
	if err != nil || len(f.uses) != 2 || f.uses["outside"] == 0 || f.loginValues != statement.LoginValueOf("app_name(") || f.hiding != hidesNothing {
		t.Errorf("search: %+v, %v", f, err)
	}
	if rows, err := ask(schemaQuery("other")); fmt.Sprint(rows) != "[hdbo]" {
		t.Errorf("default schema: %q, %v", rows, err)
	}
	if d, err := checkDatabase(ask, "nowhere", nil, checkOptions{}); err != nil || d.status != nonexistent {
		t.Errorf("a database that does not exist: %+v, %v", d, err)
	}
	if d, err := checkDatabase(e.newQueryFunc(true), "db", nil, checkOptions{}); err != nil || d.status != readable || d.canViewDefinitions {
		t.Errorf("a limited login: %+v, %v", d, err)
	}
}
