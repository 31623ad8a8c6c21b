package storedcode

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// withObjects runs a test in virtual time, on an emulator whose database db has the tables t and u.
func withObjects(t *testing.T, f func(*readRig), objects ...string) {
	synctest.Test(t, func(t *testing.T) {
		r := &readRig{emulator: newEmulator(t, "CREATE TABLE t (a int)", "CREATE TABLE u (a int)")}
		defer r.lib.Close()
		r.exec(objects...)
		advanceTime(time.Second)
		f(r)
	})
}

// needs returns the pins and the login values of a batch, once its code has been read and searched.
func (r *readRig) needs(text string) string {
	k := &readTransaction{rig: r}
	for range 3 {
		if lookup := k.Request(k.analyze(text), false); lookup != nil {
			lookup.Wait(time.Now().Add(MaxWait), nil)
		}
		synctest.Wait()
	}
	v := k.analyze(text)
	if len(v.Unread()) > 0 {
		return "unread"
	}
	needs := strings.Fields(strings.Trim(fmt.Sprint(v.Reasons()), "[]"))
	for i, name := range []string{"host", "app", "process", "database"} {
		if v.LoginValues()&(1<<i) != 0 {
			needs = append(needs, name)
		}
	}
	return strings.Join(needs, " ")
}

// expectNeeds takes pairs of a batch and its needs.
func (r *readRig) expectNeeds(pairs ...string) {
	r.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got := r.needs(pairs[i]); got != pairs[i+1] {
			r.t.Errorf("%s: needs %q, want %q", pairs[i], got, pairs[i+1])
		}
	}
}

// awaitCheck lets a routine check notice changes that the library is not told of.
func (r *readRig) awaitCheck() {
	for range 10 {
		r.needs("DELETE u")
		advanceTime(minInterval / 2)
	}
}

const hiddenNeeds = "unseen_code host app"

func function(name, options, value string) string {
	return "CREATE FUNCTION dbo." + name + "() RETURNS nvarchar(128) " + options + " AS BEGIN RETURN " + value + " END"
}

func TestEachValueIsFollowedEverywhere(t *testing.T) {
	for value, want := range map[string]string{"HOST_NAME()": "host", "APP_NAME()": "app", "HOST_ID()": "process", "@@SPID": "spid", "ORIGINAL_DB_NAME()": "database", "'x'": ""} {
		withObjects(t, func(r *readRig) {
			r.expectNeeds(
				"SELECT other.dbo.f()", want, "SELECT * FROM other..v", want, "USE other SELECT dbo.f()", want, "EXEC p", want,
				"SELECT * FROM outer_view", want, "SELECT * FROM far", want, "SELECT * FROM other.dbo.plain", "", "SELECT * FROM local_view", "",
				"DELETE checked", want, "SELECT * FROM checked", "", "DELETE checked_by_function", want,
				"SELECT * FROM computed", want, "SELECT * FROM computed_by_function", want, "DELETE t", "",
			)
		}, "USE other", function("f", "", value), "CREATE VIEW v AS SELECT dbo.f() AS a", "CREATE TABLE plain (a int)", "USE db",
			"CREATE PROC p AS SELECT a FROM other.dbo.v", "CREATE VIEW inner_view AS SELECT [other].[dbo].f() AS a", "CREATE VIEW outer_view AS SELECT a FROM inner_view",
			"CREATE SYNONYM far FOR other.dbo.v", "CREATE VIEW local_view AS SELECT dbo.t.a FROM dbo.t", function("near", "", value),
			"CREATE TABLE checked (a nvarchar(128) CHECK (a <> "+value+"))", "CREATE TABLE checked_by_function (a nvarchar(128) CHECK (a <> dbo.near()))",
			"CREATE TABLE computed (a int, b AS "+value+")", "CREATE TABLE computed_by_function (a int, b AS dbo.near())")
	}
}

func TestThreePartNamesOnTheEmulator(t *testing.T) {
	t.Parallel()
	e := newEmulator(t)
	for text, want := range map[string]bool{
		"FROM a.dbo.t": true, "FROM a..t": true, "FROM [a].[Sales_2].[t]": true, `FROM "a"."s"."t"`: true, "a.s.f(1)": true,
		"dbo.t.a, t.b + 1.5 FROM dbo.t": false, "[dbo].[t].[a]": false, "-- 01.02.2020": false, "a.x, b.y": false,
	} {
		rows, err := e.admin("SELECT N'y' WHERE " + hasThreePartName(sqlquote.Unicode(text)))
		if err != nil || (len(rows) == 1) != want {
			t.Errorf("%s: %v, %v", text, rows, err)
		}
	}
}

func TestLaterChangesAreFollowed(t *testing.T) {
	for _, c := range []struct{ change, batch, want string }{
		{"ALTER TABLE t ADD CHECK (a <> @@SPID)", "DELETE t", "spid"},
		{"ALTER TABLE t ADD b AS HOST_NAME()", "SELECT * FROM t", "host"},
		{"ALTER VIEW v WITH ENCRYPTION AS SELECT 1 AS a", "SELECT * FROM v", hiddenNeeds},
		{"ALTER VIEW v AS SELECT other.dbo.who() AS a", "SELECT * FROM v", "app"},
		{"USE other EXEC ('ALTER VIEW w AS SELECT HOST_ID() AS a') USE db", "SELECT * FROM over_w", "process"},
		{"CREATE TRIGGER g ON DATABASE FOR CREATE_TABLE AS " + opensKey, "EXEC makes", "open_key"},
		{"CREATE TRIGGER g ON ALL SERVER WITH ENCRYPTION FOR CREATE_TABLE AS RETURN", "SELECT a INTO copy FROM t", hiddenNeeds},
	} {
		withObjects(t, func(r *readRig) {
			r.expectNeeds(c.batch, "")
			r.change(c.change)
			r.awaitCheck()
			r.expectNeeds(c.batch, c.want)
		}, "USE other", function("who", "", "APP_NAME()"), "CREATE VIEW w AS SELECT 1 AS a", "USE db",
			"CREATE VIEW v AS SELECT 1 AS a", "CREATE VIEW over_w AS SELECT a FROM other.dbo.w", "CREATE PROC makes AS CREATE TABLE made (a int)")
	}
}

func TestUnreadableCodePinsUnlessItIsStateless(t *testing.T) {
	withObjects(t, func(r *readRig) {
		advance := func() statement.LoginValues { return r.read("SELECT 1").Names().LoginValues() }
		r.expectNeeds("SELECT dbo.f()", hiddenNeeds, "SELECT * FROM v", hiddenNeeds, "EXEC p", hiddenNeeds, "DELETE t", hiddenNeeds, "DELETE u", "")
		if modules, total := r.lib.UnreadableModules(1); fmt.Sprint(modules, total) != "[dbo.f] 2" {
			t.Errorf("listed %v of %d", modules, total)
		}
		r.lib.SetStateless([]string{"db.dbo.f", "g"})
		r.expectNeeds("SELECT dbo.f()", "", "SELECT * FROM v", "", "EXEC p", "", "DELETE t", "host app")
		if _, total := r.lib.UnreadableModules(1); total != 0 || advance() != statement.LoginNames {
			t.Errorf("%d are still listed, and transactions get the values %b", total, advance())
		}
		r.change("DROP TRIGGER g")
		r.awaitCheck()
		if advance() != 0 {
			t.Errorf("without the trigger, transactions get the values %b", advance())
		}
	}, function("f", "WITH ENCRYPTION", "1"), "CREATE VIEW v AS SELECT dbo.f() AS a", "CREATE PROC p AS SELECT a FROM v",
		"CREATE TRIGGER g ON t WITH ENCRYPTION AFTER DELETE AS RETURN")
}

func TestManyUnreadableViewsAreAllReadByName(t *testing.T) {
	objects := []string{"CREATE VIEW plain AS SELECT 1 AS a"}
	for i := range maxByLookup + 1 {
		objects = append(objects, fmt.Sprintf("CREATE VIEW v%d WITH ENCRYPTION AS SELECT 1 AS a", i))
	}
	withObjects(t, func(r *readRig) {
		r.expectNeeds("SELECT * FROM above", hiddenNeeds, "SELECT * FROM v0", hiddenNeeds, "SELECT * FROM plain", "")
	}, append(objects, "CREATE VIEW above AS SELECT a FROM v7")...)
}

func TestLoginWithoutViewDefinitionGetsItsOwnNames(t *testing.T) {
	withObjects(t, func(r *readRig) {
		r.executeOnly = true
		r.expectNeeds("SELECT * FROM v", hiddenNeeds, "SELECT * FROM t", "")
		k := &readTransaction{rig: r}
		for text, mayBeHidden := range map[string]bool{"SELECT * FROM t": false, "DELETE t": true, "SELECT * FROM v": true} {
			v := k.analyze(text)
			if lookup := k.Request(v, false); lookup != nil {
				lookup.Wait(time.Now().Add(testwait.Timeout), nil)
			}
			if d := k.Doubt(v, false); d.Hidden != mayBeHidden {
				t.Errorf("%s: the doubt is %+v", text, d)
			}
		}
	}, "CREATE VIEW v AS SELECT 1 AS a")
}

// The emulator has no CREATE DEFAULT. So the queries are changed to see its default constraints as bound defaults.
func TestBoundDefaults(t *testing.T) {
	const noConstraints = "(SELECT * FROM [db].sys.default_constraints WHERE 1 = 0)"
	for modules, want := range map[string][]string{
		"[db].sys.default_constraints m ON m.object_id = b.object_id": {"INSERT work DEFAULT VALUES", "spid", "INSERT zero DEFAULT VALUES", "", "SELECT * FROM work", ""},
		"[db].sys.sql_modules m ON m.object_id = b.object_id":         {"INSERT work DEFAULT VALUES", hiddenNeeds, "DELETE t", ""},
	} {
		withObjects(t, func(r *readRig) {
			r.rewrite = strings.NewReplacer("[db].sys.sql_modules m ON m.object_id = b.object_id", modules, "[db].sys.default_constraints", noConstraints)
			r.expectNeeds(want...)
		}, "CREATE TABLE work (a int DEFAULT @@SPID)", "CREATE TABLE zero (a int DEFAULT 0)")
	}
}

// The emulator has no security policies. So the queries are changed to take them from a table.
func TestSecurityPolicies(t *testing.T) {
	withObjects(t, func(r *readRig) {
		r.rewrite = strings.NewReplacer("type = 'SP'", "name = 'policy'", "[db].sys.security_predicates", "[db].dbo.policy")
		r.expectNeeds("SELECT * FROM t", "host", "SELECT * FROM u", hiddenNeeds, "SELECT * FROM policy", "")
	}, function("mine", "", "HOST_NAME()"), function("secret", "WITH ENCRYPTION", "1"), "CREATE TABLE policy (target_object_id int, predicate_definition nvarchar(99))",
		"INSERT policy VALUES (OBJECT_ID('t'), '([dbo].[mine]())'), (OBJECT_ID('u'), '([dbo].[secret]())')")
}
