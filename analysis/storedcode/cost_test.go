package storedcode

import (
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// These tests count what reading stored code costs the server. Raise a count only with a reason.

// appNameView depends on a value that is fixed at login. Only a search finds that out.
var appNameView = object{kind: "V", schema: "dbo", name: "who", text: "CREATE VIEW who AS SELECT APP_NAME() a"}

// withoutRoutineChecks runs a test on a server that computes digests.
func withoutRoutineChecks(t *testing.T, f func(r *rig)) {
	t.Helper()
	simulate(t, func(r *rig) {
		r.digests, r.lib.Budget = true, func() float64 { return 0 }
		r.lib.Pool = func() (size, inUse int) { return 50, 0 }
		f(r)
	})
}

// expectAppName checks whether a batch is known to read the application name.
func (k *client) expectAppName(text string, reads bool) {
	k.rig.t.Helper()
	v := k.prepare(text)
	got := []bool{v.LoginValues() == statement.LoginValueOf("app_name("), k.Doubt(v, false).Unsearched, len(v.Unread()) > 0}
	k.rig.equal(k.place.Database+": "+text+": reads the name, unsearched, unread", got, []bool{reads, false, false})
}

func TestEqualCodeIsSearchedOnce(t *testing.T) {
	for _, gap := range []time.Duration{0, time.Second} {
		withoutRoutineChecks(t, func(r *rig) {
			r.set(faults{queryDuration: always(10 * ms)})
			var clients sync.WaitGroup
			for _, name := range r.tenants("t", 40, appNameView) {
				clients.Go(func() { r.app(name).expectAppName("SELECT a FROM who", true) })
				advanceTime(gap)
			}
			clients.Wait()
			r.equal("digests, manifests, and queries of one search", []int{r.count("digest"), r.count("manifest"), r.count("search")}, "[40 1 2]")

			r.create("other", object{kind: "V", schema: "dbo", name: "who", text: "CREATE VIEW who AS SELECT 1 a"})
			r.app("other").expectAppName("SELECT a FROM who", false)
		})
	}
}

// The search of t0 sees code that its digest and its manifest do not describe.
func TestChangeDuringASearchDoesNotReachOtherDatabases(t *testing.T) {
	withoutRoutineChecks(t, func(r *rig) {
		r.tenants("t", 2, appNameView)
		r.set(faults{rows: func(q query) []string {
			if q.kind != "search" || q.database != "t0" {
				return nil
			}
			r.stamps["t0"] += 2 // changed, and changed back
			return []string{"."}
		}})
		r.app("t0").touch()
		r.app("t1").expectAppName("SELECT a FROM who", true)
	})
}

func TestSearchesThatShareNothingRunInParallel(t *testing.T) {
	withoutRoutineChecks(t, func(r *rig) {
		r.set(faults{
			queryDuration: func(q query) time.Duration { return map[string]time.Duration{"search": 100 * ms}[q.kind] },
			rows: func(q query) []string {
				return map[string][]string{"digest": {"z2 1"}, "manifest": {"k", "oP\x01dbo\x01p\x01dbo\x01" + tooLongToHash}}[q.kind]
			},
		})
		var clients sync.WaitGroup
		defer clients.Wait()
		for _, name := range r.tenants("t", 4, proc("p", "RETURN")) {
			clients.Go(func() { r.app(name).expect("EXEC p", "") })
		}
		advanceTime(150 * ms)
		r.equal("searches begun", r.count("search"), 4)
	})
}

func TestTextsPerColdDatabase(t *testing.T) {
	withoutRoutineChecks(t, func(r *rig) {
		const databases = 20
		names := r.tenants("t", databases, proc("p", "RETURN"), proc("q", "RETURN"))
		start := func(l *Library, text string) (texts, queries int) {
			node, before := &rig{r.server, r.t, l}, r.count()
			for _, name := range names {
				node.app(name).expect(text, "")
				advanceTime(time.Second)
			}
			r.locked(func() { texts = len(r.texts) })
			return texts, r.count() - before
		}
		// Each database gets a check, a digest and a lookup. The first also gets a search, a manifest and another check.
		texts, queries := start(r.lib, "EXEC p")
		r.equal("texts and queries", []int{texts, queries}, []int{3*databases + 3, 3*databases + 3})

		second := &Library{Cache: new(Cache), Budget: r.lib.Budget}
		defer second.Close()
		again, _ := start(second, "EXEC q")
		r.equal("new texts from a second node, for another procedure", again-texts, 0)
	})
}

func TestCommonDatabaseIsSearchedOnce(t *testing.T) {
	withoutRoutineChecks(t, func(r *rig) {
		r.create("common", proc("log", "RETURN"))
		names := r.tenants("t", 30, proc("p", "EXEC common.dbo.log SELECT a FROM common.dbo.who"))
		everyone := func(readsName bool) {
			for _, name := range names {
				r.app(name).expectAppName("EXEC p", readsName)
			}
		}
		everyone(false)
		r.equal("searches", r.count("search", "common"), 1)

		r.create("common", proc("log", "SELECT a FROM who"), appNameView)
		r.lib.Changed("common")
		everyone(true)
		r.equal("queries after a second search, which also looks for dependents", r.count("search", "common"), 3)
	})
}

func TestSlowSearchOfACommonDatabaseDelaysNoLookup(t *testing.T) {
	withoutRoutineChecks(t, func(r *rig) {
		r.create("common", proc("log", "SELECT a FROM who"), appNameView)
		r.set(faults{queryDuration: func(q query) time.Duration {
			return map[bool]time.Duration{true: time.Minute}[q.kind == "search" && q.database == "common"]
		}})
		names := r.tenants("t", 30, proc("p", "EXEC common.dbo.log"))
		for _, name := range names {
			k := r.app(name)
			v := k.prepare("EXEC p")
			r.equal("unread, unsearched", []bool{len(v.Unread()) > 0, k.Doubt(v, false).Unsearched}, "[false true]")
			advanceTime(time.Second)
		}
		advanceTime(2 * time.Minute)
		for _, name := range names {
			r.app(name).expectAppName("EXEC p", true)
		}
		r.equal("queries of one search", r.count("search", "common"), 2)
	})
}

func TestNoLoginToADatabaseWithoutAUser(t *testing.T) {
	for _, contained := range []bool{false, true} {
		simulate(t, func(r *rig) {
			bucket := r.owner("bucket")
			bucket.noAccess = []string{"db"}
			if contained {
				r.contained = bucket.noAccess
			}
			r.lib.SetLogin(bucket)
			k := r.app("db")
			k.expect("EXEC p", "open_key")
			work(3*uncheckedLifetime, k)
			logins := r.attempts()
			r.equal("logins to the database, and by the client", []bool{strings.Contains(logins, "bucket/db"), strings.Contains(logins, "app/")}, []bool{contained, !contained})
		}, proc("p", opensKey))
	}
}

func TestQuietTenantCostsOneCheckPerCall(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.app("db")
		calls := func(n int) {
			for range n {
				k.expect("EXEC p", "")
				advanceTime(4 * time.Second)
			}
		}
		calls(2)
		before := r.count()
		calls(6)
		r.equal("queries", r.count()-before, 6)
	}, proc("p", "RETURN"))
}
