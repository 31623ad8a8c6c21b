package storedcode

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// Servers have several ways to report that code exists, and more ways to hide it.
func TestWhatServersShow(t *testing.T) {
	t.Parallel()
	simulate(t, func(r *rig) {
		r.create("db",
			proc("quiet", "SELECT 1"), proc("opens", opensKey), proc("two", "SELECT 1"), proc("app.two", opensKey), proc("third.elsewhere", opensKey),
			object{kind: "P", schema: "dbo", name: "encrypted"}, object{kind: "PC", schema: "dbo", name: "clr"}, object{kind: "X", schema: "dbo", name: "xp_mine"},
			object{kind: "FN", schema: "dbo", name: "twice", text: "CREATE FUNCTION twice(@n int) RETURNS int BEGIN RETURN 2 * @n END"}, proc("calls_missing", "IF 1 = 0 EXEC no_such"), proc("calls_other", "EXEC other.dbo.far"),
			object{kind: "SN", schema: "dbo", name: "synonym", text: "[db].[dbo].[opens]"}, object{kind: "SN", schema: "dbo", name: "linked", text: "[server].[db].[dbo].[p]"},
			object{kind: "SN", schema: "dbo", name: "far_table", text: "[other].[dbo].[there]"},
			trigger("marked", "EXEC opens"), trigger("my table", opensKey), object{kind: "TR", schema: "dbo", on: "veiled"},
			object{kind: "FK", schema: "dbo", on: "parent", text: "my table"}, object{kind: "V", schema: "dbo", name: "v", text: "CREATE VIEW v AS SELECT * FROM marked"},
		)
		r.create("other", proc("far", "EXEC near"), proc("near", "SELECT 1 INTO ##t"), trigger("there", opensKey))
		r.create("master", object{kind: "X", schema: "sys", name: "xp_theirs"}, proc("sp_everywhere", opensKey))
		k := r.client(&account{server: r.server, name: "app", schema: "app"}, "db")
		k.expect(
			"EXEC quiet", "", "EXEC opens", "open_key", "EXEC two", "open_key", "EXEC dbo.two", "",
			"EXEC encrypted", "unseen_code", "EXEC clr", "unseen_code", "EXEC xp_mine", "unseen_code", "EXEC ##temporary", "unseen_code",
			"EXEC master..xp_theirs", "", "EXEC sp_everywhere", "open_key", "EXEC @n = twice 1", "",
			"EXEC synonym", "open_key", "EXEC linked", "unseen_code", "EXEC calls_other", "global_temp", "EXEC other..far", "global_temp",
			"EXEC no_such", "", "EXEC sp_no_such", "", "EXEC calls_missing", "", "EXEC other..no_such", "", "EXEC nowhere.dbo.p", "",
			"EXEC ('CREATE PROC no_such AS RETURN') EXEC no_such", "unseen_code", "CREATE PROC new AS EXEC no_such", "",
			"EXEC elsewhere", "open_key", "EXEC [odd\\\nname]", "unseen_code",
			"INSERT marked VALUES (1)", "open_key", "INSERT veiled VALUES (1)", "unseen_code", "DELETE parent", "open_key", "DELETE v", "open_key",
			"DELETE far_table", "open_key", "DELETE other.dbo.there", "open_key", "USE other DELETE there", "open_key", "DELETE there", "",
			"DELETE nowhere.dbo.t", "", "SELECT * FROM marked", "",
		)
		asked := r.count("definitions")
		k.pins("EXEC quiet EXEC two EXEC no_such INSERT marked VALUES (1)")
		if r.count("definitions") != asked {
			r.t.Error("definitions were read again")
		}
	})
}

func TestStatelessProcedures(t *testing.T) {
	t.Parallel()
	simulate(t, func(r *rig) {
		r.create("db", object{kind: "P", schema: "dbo", name: "usp_Get"}, object{kind: "PC", schema: "clr", name: "Send"},
			object{kind: "P", schema: "auth", name: "usp_Login"}, proc("usp_opens", opensKey), proc("outer", "EXEC clr.send"))
		k := r.app("db")
		k.expect("EXEC usp_get", "unseen_code")
		r.lib.SetStateless([]string{"DBO.usp_*", "db.clr.*"})
		k.expect("EXEC usp_get", "", "EXEC [outer]", "", "EXEC auth.usp_Login", "unseen_code", "EXEC usp_opens", "open_key")
		r.lib.SetStateless(nil)
		k.expect("EXEC [outer]", "unseen_code")
	})
}

func TestMatchName(t *testing.T) {
	for pattern, want := range map[string]bool{
		"*": true, "*.*": true, "usp_get": true, "dbo.*": true, "app.dbo.usp_*": true, "*_G*t": true, "u*s*p*": true, "usp_get*": true,
		"usp": false, "get": false, "sales.*": false, "other.*.*": false, "usp_*_get": false, "*.*.*.*": false, "dbo": false, "usp_ge*et": false,
	} {
		if matchName(pattern, "app", "dbo", "usp_Get") != want {
			t.Errorf("%s: want %v", pattern, want)
		}
	}
}

// A locked procedure and its callers stay unread. The batch's other procedures are still analyzed.
func TestFailureInABatch(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{fails: func(q query) error {
			return map[bool]error{true: serverError(errorLockTimeout)}[strings.Contains(q.sql, "N'locked'")]
		}})
		r.equal("unread", r.app("db").prepare("EXEC caller EXEC b EXEC locked EXEC a").Unread(), "[{false   caller false} {false   locked false}]")
		r.equal("problems", r.causes(), "db:lock")
	}, proc("a", "SELECT 1"), proc("locked", "SELECT 1"), proc("caller", "EXEC a EXEC locked"), proc("b", "EXEC a"))
}

// A definition that is too long pins only its own callers.
func TestResponseTooLong(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{fails: func(q query) error { return map[bool]error{true: ErrTooLong}[strings.Contains(q.sql, "N'huge'")] }})
		r.app("db").expect("EXEC huge EXEC small", "unseen_code", "EXEC small", "")
	}, proc("huge", "RETURN"), proc("small", "RETURN"))
}

// On a server without the catalog views, procedure calls pin their clients but writes
// do not, and the catalog queries are retried later.
func TestServersWithoutCatalog(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{fails: func(query) error { return serverError(207) }})
		k := r.app("db")
		k.expect("EXEC p", "unseen_code", "INSERT t VALUES (1)", "")
		r.set(faults{})
		advanceTime(3 * minInterval)
		k.expect("EXEC p", "")
	}, proc("p", "SELECT 1"))
}

// An sp_ name that is found nowhere else may be in master.
func TestSystemNames(t *testing.T) {
	for name, c := range map[string]struct {
		login            account
		absent, inMaster string
	}{
		"sees master":   {account{}, "", "open_key"},
		"blind there":   {account{noViewDefinition: []string{"master"}}, "unseen_code", "unseen_code"},
		"no user there": {account{noAccess: []string{"master"}}, "unseen_code", "unseen_code"},
		"Azure":         {account{isolated: true}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.create("master", proc("sys.sp_theirs", "SELECT 1"), proc("sp_ours", opensKey))
				c.login.server, c.login.name, c.login.home = r.server, "app", "db"
				r.client(&c.login, "db").expect("EXEC sp_theirs", "", "EXEC sys.sp_absent", "", "EXEC sp_local", "open_key",
					"EXEC sp_absent", c.absent, "EXEC sp_ours", c.inMaster)
			}, proc("sp_local", opensKey))
		})
	}
}

// A user procedure in master resolves its calls in master, and is read again when
// master changes.
func TestProceduresInMaster(t *testing.T) {
	simulate(t, func(r *rig) {
		r.create("master", proc("sp_ours", "EXEC helper"), proc("helper", opensKey))
		k := r.app("db")
		k.expect("EXEC sp_ours", "open_key")
		r.create("master", proc("sp_ours", "SELECT 1 INTO ##t"))
		r.lib.Changed("master")
		k.expect("EXEC sp_ours", "global_temp")
	})
}

// With a schema per tenant, each tenant's names resolve in its own schema, and all share one check.
func TestSchemaPerTenant(t *testing.T) {
	simulate(t, func(r *rig) {
		const tenants = 50
		for i := range tenants {
			body := map[bool]string{true: opensKey, false: "SELECT 1"}[i%7 == 0]
			r.create("db", proc(fmt.Sprintf("t%d.p", i), "EXEC helper"), proc(fmt.Sprintf("t%d.helper", i), body), trigger(fmt.Sprintf("t%d.orders", i), body))
		}
		for i := range tenants {
			name, want := fmt.Sprint("t", i), map[bool]string{true: "open_key"}[i%7 == 0]
			r.client(&account{server: r.server, name: name, schema: name}, "db").expect(
				"EXEC p", want, "DELETE orders", want, "DELETE t1.orders", "", "EXEC t7.p", "open_key",
				"EXECUTE AS USER = 'u' DELETE orders REVERT", "open_key")
		}
		r.equal("checks and queries for schemas", []int{r.count("stamp"), r.count("schema")}, []int{1, tenants})
		r.between("queries for definitions", r.count("definitions"), tenants, 3*tenants+4)
	})
}

// A synonym's base object and a name such as db..p resolve in the default schema of the executing user.
func TestSummariesReadOnlyTheUsersSchema(t *testing.T) {
	simulate(t, func(r *rig) {
		r.create("db",
			object{kind: "SN", schema: "dbo", name: "alias", text: "[target]"}, proc("a.target", "RETURN"), proc("b.target", opensKey),
			object{kind: "SN", schema: "dbo", name: "table_alias", text: "[orders]"}, trigger("a.orders", "RETURN"), trigger("b.orders", opensKey),
			proc("a.caller", "EXEC alias DELETE table_alias"), proc("a.nested", "EXEC caller"), proc("a.with_database", "EXEC db..target"),
			object{kind: "P", schema: "a", name: "as_owner", text: "CREATE PROC as_owner WITH EXECUTE AS OWNER AS EXEC caller"},
			proc("a.switches", "EXECUTE AS USER = 'b' EXEC caller REVERT"),
			proc("a.switches_dynamically", "SELECT @@SPID WHERE 1 = 0 EXEC ('EXECUTE AS USER = ''b'' EXEC caller REVERT')"),
			proc("a.runs_as", "EXEC ('EXEC caller') AS USER = 'b'"),
		)
		a := r.client(&account{server: r.server, name: "a", schema: "a"}, "db")
		a.expect("EXEC alias", "", "DELETE table_alias", "", "EXEC nested", "", "EXEC with_database", "")
		for _, text := range []string{"EXEC as_owner", "EXEC switches", "EXEC switches_dynamically", "EXEC runs_as", "EXECUTE AS USER = 'b' EXEC alias REVERT"} {
			r.equal(text+" reaches the other user's code", strings.Contains(a.pins(text), "open_key"), true)
		}
		b := r.client(&account{server: r.server, name: "b", schema: "b"}, "db")
		b.expect("EXEC alias", "open_key", "DELETE table_alias", "open_key", "EXEC a.nested", "open_key", "EXEC a.with_database", "open_key")
	})
}

func TestCallAsAnotherUser(t *testing.T) {
	simulate(t, func(r *rig) {
		const as = "EXECUTE AS USER = 'u' "
		r.lib.stateless.Store(&[]string{"dbo.quiet"})
		r.client(r.executeOnly("limited"), "db").expect("EXEC quiet", "", as+"EXEC quiet REVERT", "unseen_code")
		r.app("db").expect("EXEC p", "", as+"EXEC p REVERT", "open_key", as+"EXEC quiet REVERT", "")
	}, proc("p", "RETURN"), proc("u.p", opensKey), proc("quiet", "RETURN"))
}

// A login's default schema is queried only if it affects name resolution. A change of it is
// detected, even after the View was evicted.
func TestDefaultSchemaChanges(t *testing.T) {
	simulate(t, func(r *rig) {
		a := &account{server: r.server, name: "app", schema: "a"}
		k := r.client(a, "db")
		k.expect("EXEC p", "")
		r.equal("queries with one schema", r.count("schema"), 0)
		r.create("db", proc("b.p", opensKey))
		r.lib.Changed("db")
		k.expect("EXEC p", "")
		r.locked(func() { a.schema = "b" })
		advanceTime(2 * schemaIntervalFactor * minInterval)
		r.equal("wait", k.expect("EXEC a.p", "", "EXEC p", "open_key") < time.Millisecond, true)
		unlock := r.lib.lock()
		k.view.evict()
		unlock()
		r.locked(func() { a.schema = "a" })
		advanceTime(2 * schemaIntervalFactor * minInterval)
		k.expect("EXEC p", "")
	}, proc("a.p", "RETURN"))
}

// Names that other tenants use are prefetched in the first query, but only those that
// exist and can be read.
func TestPopularNames(t *testing.T) {
	simulate(t, func(r *rig) {
		var told []string
		r.lib.Hidden = func(p Place, procedure string) { told = append(told, p.Database+" "+strings.Fields(procedure)[0]) }
		r.create("full", proc("a", "RETURN"), proc("b", opensKey), proc("c", "RETURN"), trigger("t", opensKey))
		r.create("sparse", proc("a", "RETURN"), object{kind: "P", schema: "dbo", name: "c"})
		r.app("db").expect("EXEC a", "", "EXEC b", "", "EXEC c", "", "DELETE t", "")
		r.app("full").expect("EXEC a", "", "EXEC b", "open_key", "EXEC c", "", "DELETE t", "open_key")
		r.equal("queries", r.count("definitions", "full"), 1)

		k := r.app("sparse")
		k.expect("EXEC a", "")
		advanceTime(0)
		r.equal("b is known", k.Known(statement.Reference{Name: "b"}) != nil, false)
		r.equal("warnings and problems", fmt.Sprint(told, r.causes()), "[]")
		k.expect("EXEC c", "unseen_code", "EXEC b", "")
		advanceTime(0)
		r.equal("warnings", told, "[sparse dbo.c:]")
	}, proc("a", "RETURN"), proc("b", "RETURN"), proc("c", "RETURN"), trigger("t", "RETURN"))
}

// A locked procedure that only other tenants use makes one prefetch query fail, not the first
// query of every later lookup.
func TestLockedPopularName(t *testing.T) {
	objects := []object{proc("popular", "RETURN"), proc("a", "RETURN"), proc("b", "RETURN"), proc("c", opensKey)}
	simulate(t, func(r *rig) {
		r.create("locked", objects...)
		r.app("db").expect("EXEC popular", "")
		r.set(faults{fails: func(q query) error {
			if strings.Contains(q.sql, "popular") {
				return serverError(1222)
			}
			return nil
		}})
		k := r.app("locked")
		k.expect("EXEC a", "", "EXEC b", "", "EXEC c", "open_key")
		r.equal("queries", r.count("definitions", "locked"), 4)

		r.set(faults{})
		r.create("locked", proc("d", "RETURN"))
		advanceTime(time.Minute)
		k.expect("EXEC d", "")
		r.equal("prefetched after a change", k.Known(statement.Reference{Name: "popular"}) != nil, true)
	}, objects...)
}

func FuzzParseDefinitions(f *testing.F) {
	f.Add("P 1dbo\x020\x021\x01text", 2)
	f.Add("TR0dbo\x01", 1)
	f.Fuzz(func(t *testing.T, row string, n int) {
		n = 1 + n&(maxBatch-1)
		if found, ok := parseDefinitions([]string{row}, n); ok && len(found) != n {
			t.Errorf("%d results for %d lookups", len(found), n)
		}
	})
}
