package storedcode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// withSharedCode runs a test with three databases that have the same objects, and a client that has used each.
func withSharedCode(t *testing.T, f func(r *rig, k []*client), objects ...object) {
	t.Helper()
	simulate(t, func(r *rig) {
		r.digests = true
		r.lib.Budget = func() float64 { return 0 }
		var clients []*client
		for _, name := range r.tenants("t", 3, objects...) {
			clients = append(clients, r.app(name))
			clients[len(clients)-1].touch()
		}
		f(r, clients)
		r.lib.Close()
		c := r.lib.cache()
		r.equal("sets and bytes left", []int{len(c.sets), c.setBytes, c.Bytes()}, "[0 0 0]")
	})
}

// touch triggers a check and a search of the client's database.
func (k *client) touch() {
	k.prepare("SELECT a FROM plain")
	advanceTime(time.Millisecond)
}

func TestEqualCodeIsReadOnce(t *testing.T) {
	withSharedCode(t, func(r *rig, clients []*client) {
		for _, k := range clients {
			k.expect("EXEC p", "open_key", "INSERT t VALUES (1)", "open_key", "EXEC calm", "")
		}
		r.equal("manifests, and lookups in later databases", []int{r.count("manifest"), r.count("definitions", "t1"), r.count("definitions", "t2")}, "[1 0 0]")
	}, proc("p", "EXEC q"), proc("q", "EXEC p "+opensKey), trigger("t", "EXEC q"), proc("calm", "RETURN"))
}

func TestOnlyChangedCodeIsReadAgain(t *testing.T) {
	withSharedCode(t, func(r *rig, k []*client) {
		k[0].expect("EXEC p", "", "EXEC other", "")
		r.create("t1", proc("q", opensKey))
		r.lib.Changed("t1")
		k[1].touch()
		k[1].expect("EXEC other", "")
		r.equal("lookups of unchanged code", r.count("definitions", "t1"), 0)
		k[1].expect("EXEC p", "open_key")
		k[2].expect("EXEC p", "")
	}, proc("p", "EXEC q"), proc("q", "RETURN"), proc("other", "RETURN"))
}

func TestUnnoticedChangeDoesNotReachOtherDatabases(t *testing.T) {
	withSharedCode(t, func(r *rig, k []*client) {
		r.create("t0", proc("q", "RETURN"))
		k[0].expect("EXEC p", "")
		k[1].expect("EXEC p", "open_key")
		k[0].expect("EXEC p", "")
	}, proc("p", "EXEC q"), proc("q", opensKey))
}

func TestCodeThatNamesADatabaseIsNotShared(t *testing.T) {
	withSharedCode(t, func(r *rig, k []*client) {
		k[0].expect("EXEC p", "")
		k[1].expect("EXEC p", "")
		r.create("t0", proc("q", opensKey))
		r.lib.Changed("t0")
		k[1].expect("EXEC p", "open_key")
		k[2].expect("EXEC p", "open_key")
	}, proc("p", "EXEC t0.dbo.q"), proc("q", "RETURN"))
}

func TestSearchWithoutDigestOrManifest(t *testing.T) {
	for _, refuses := range []func(query) bool{
		func(q query) bool { return q.kind == "digest" },
		func(q query) bool { return q.kind == "manifest" },
	} {
		simulate(t, func(r *rig) {
			r.digests = true
			r.set(faults{fails: func(q query) error { return map[bool]error{true: serverError(8152)}[refuses(q)] }})
			k := r.app("db")
			k.expect("EXEC p", "open_key")
			r.equal("problems", r.causes(), "")
			r.equal("searched", k.view.current.Load().searchedAt(k.event), true)
		}, proc("p", opensKey))
	}
}

// Sharing code between databases never changes a summary: each database gets the same ones as
// from a separate Library.
func TestSharedSummariesEqualSeparateOnes(t *testing.T) {
	for seed := range shortOr(5, 30) {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		pick := func(from ...string) string { return from[random.IntN(len(from))] }
		name := func() string { return pick("", "dbo.", "s.") + pick("a", "b", "c") }
		call := func() string { return pick("EXEC "+name(), "EXEC "+name(), "DELETE "+name()+"_table") }
		withSharedCode(t, func(r *rig, clients []*client) {
			for range 15 {
				body := pick(opensKey, "SELECT 1 INTO ##t", "RETURN", call(), call()+" "+call())
				o := []object{proc(name(), body), proc(name(), body), trigger(name()+"_table", body)}[random.IntN(3)]
				for _, k := range clients {
					if random.IntN(6) > 0 {
						r.create(k.place.Database, o)
						r.lib.Changed(k.place.Database)
					}
					alone := &rig{r.server, r.t, &Library{Cache: &Cache{setBytes: DefaultCacheBytes}}}
					for range 3 {
						text := call()
						k.expect(text, alone.app(k.place.Database).pins(text))
					}
					alone.lib.Close()
				}
			}
		}, proc("a", "EXEC b"), proc("b", "DELETE c_table"), proc("c", "EXEC a"))
	}
}

func TestDefaultCacheHolds100000EqualDatabases(t *testing.T) {
	var objects []object
	var refs []statement.Reference
	for i := range 200 {
		refs = append(refs, statement.Reference{Name: fmt.Sprint("usp_OrderStep", i)})
		objects = append(objects, proc(refs[i].Name, "SELECT 1"), trigger(fmt.Sprint("table", i), "RETURN"))
	}
	withSharedCode(t, func(r *rig, first []*client) {
		first[0].Read(refs)
		const sample = 20
		before := r.lib.cache().Bytes()
		for _, name := range r.tenants("tenant_0000", sample, objects...) {
			k := r.app(name)
			k.expect("EXEC usp_OrderStep7", "")
			advanceTime(0)
			r.equal("some code is unknown", slices.ContainsFunc(refs, func(ref statement.Reference) bool { return k.Known(ref) == nil }), false)
		}
		each := (r.lib.cache().Bytes() - before) / sample
		r.t.Logf("%d bytes for the code, and %d for each database", r.lib.cache().setBytes, each)
		r.between("bytes for all", before+100_000*each, 1, DefaultCacheBytes)
	}, objects...)
}

func TestManifestOnTheEmulator(t *testing.T) {
	t.Parallel()
	objects := []string{
		"CREATE SCHEMA s", "CREATE PROC p AS SELECT N'é😀'", "CREATE PROC s.p AS RETURN", "CREATE TABLE t (a int PRIMARY KEY, b int DEFAULT 1)",
		"CREATE TABLE s.child (a int REFERENCES dbo.t (a) ON DELETE CASCADE)", "CREATE TRIGGER g ON t AFTER INSERT AS RETURN",
		"CREATE VIEW v AS SELECT a FROM t", "CREATE SYNONYM y FOR dbo.p",
	}
	e := newEmulator(t, slices.Concat(objects, []string{"USE other"}, objects)...)
	ask := e.newQueryFunc(false)
	digest := func(database string) string {
		rows, err := ask(digestQuery(database, "salt", true))
		found, ok := findTaggedRow(rows, rowDigest)
		if !ok {
			t.Fatal(rows, err)
		}
		return found
	}
	m, err := readManifest(ask, "db", "salt")
	if err != nil || m.digest != digest("other") {
		t.Fatalf("%+v, %v; the server's digest of equal code is %q", m, err, digest("other"))
	}
	var lookups []lookup
	for _, ref := range []statement.Reference{
		{Name: "P"},
		{Schema: "s", Name: "p"},
		{Name: "y"},
		{Triggers: true, Schema: "dbo", Name: "t"},
		{Triggers: true, Name: "v"},
		{Triggers: true, Name: "y"},
		{Triggers: true, Name: statement.AnyName},
	} {
		lookups = append(lookups, newLookup(ref, "dbo"), newLookup(ref, ""))
	}
	found, err := trial{ask: ask}.lookUp("db", lookups...)
	if err != nil {
		t.Fatal(err)
	}
	for i, l := range lookups {
		if len(found[i]) == 0 || contentOf(found[i]) != m.content(l) {
			t.Errorf("%+v finds %v, which is not what the manifest lists", l, found[i])
		}
	}
	for _, change := range []string{ // everything that a lookup or a search reads
		"ALTER PROC s.p AS return",
		"CREATE FUNCTION f() RETURNS TABLE AS RETURN SELECT 1 a",
		"ALTER FUNCTION f() RETURNS TABLE AS RETURN SELECT HOST_NAME() a",
		"EXEC sp_rename 'f', 'f2'",
		"CREATE FUNCTION m() RETURNS @t TABLE (a int) AS BEGIN RETURN END",
		"CREATE FUNCTION scalar() RETURNS int AS BEGIN RETURN @@SPID END",
		"ALTER VIEW v AS SELECT @@SPID a",
		"DROP SYNONYM y CREATE SYNONYM y FOR dbo.v",
		"ALTER TABLE t ADD c sysname DEFAULT APP_NAME()",
	} {
		before := digest("other")
		e.exec(change)
		if digest("other") == before {
			t.Errorf("the digest ignores %s", change)
		}
	}
}

// On a cold node, 400 tenants per second make their first request, and a query takes 25 ms.
func TestColdNodeKeepsUpWithNewTenants(t *testing.T) {
	withSharedCode(t, func(r *rig, first []*client) {
		first[0].expect("EXEC p", "")
		r.lib.Pool = func() (size, inUse int) {
			r.locked(func() { inUse = r.open + 15 })
			return 50, inUse
		}
		r.set(faults{queryDuration: always(25 * time.Millisecond)})
		waits := make([]time.Duration, 600)
		var requests sync.WaitGroup
		for i, name := range r.tenants("cold", len(waits), proc("p", "RETURN")) {
			requests.Go(func() { waits[i] = r.app(name).expect([]string{"EXEC p", "SELECT a FROM t"}[i%2], "") })
			advanceTime(time.Second / 400)
		}
		requests.Wait()
		slices.Sort(waits)
		r.t.Logf("median %v, longest %v, %d queries", waits[len(waits)/2], slices.Max(waits), r.count())
		r.between("longest wait in ms", int(slices.Max(waits).Milliseconds()), 0, 400)
	}, proc("p", "RETURN"))
}
