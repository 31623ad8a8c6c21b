package storedcode

import (
	"fmt"
	"sync"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
)

// The cache stays within its limit, keeps the values in use, and frees evicted values even
// though clients still point to them.
func TestEviction(t *testing.T) {
	simulate(t, func(r *rig) {
		cache := &Cache{MaxBytes: 32 << 10}
		rigs := []*rig{r, {r.server, r.t, &Library{Cache: cache}}}
		r.lib.Cache = cache
		hot := r.app("db")
		var held []*client
		for i, name := range r.tenants("t", 100, proc("p", "EXEC q"), proc("q", "SELECT 1 INTO ##t")) {
			held = append(held, rigs[i%2].app(name))
			held[i].expect("EXEC p", "global_temp")
			hot.expect("EXEC hot", "open_key")
			r.between("bytes", cache.Bytes(), 1, cache.MaxBytes)
		}
		advanceTime(0)
		r.equal("queries for the code in use", r.count("definitions", "db"), 1)
		if c := held[0].view.current.Load(); c.entries != nil || c.databases != nil || held[0].Names() != nil {
			r.t.Error("an evicted catalog still holds memory")
		}
		held[0].expect("EXEC p", "global_temp")
		for _, r := range rigs {
			r.lib.Close()
			r.equal("left in a library", []int{r.lib.Len(), len(r.lib.views), len(r.lib.affected), r.lib.Status().Checked}, "[0 0 0 0]")
		}
		r.equal("bytes and values left", []int{cache.Bytes(), len(cache.partitions)}, "[0 0]")
	}, proc("hot", opensKey))
}

// If one database's code exceeds the cache, its procedures are evicted individually,
// not all at once.
func TestEvictionWithinADatabase(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.Cache = &Cache{MaxBytes: 16 << 10}
		k := r.app("db")
		for i := range 300 {
			k.expect(fmt.Sprint("EXEC dbo.hot EXEC dbo.p", i), "")
			r.between("modules", r.lib.Len(), min(i, 50), 150)
		}
		r.equal("queries", r.count("definitions"), 300)
	})
}

func TestCacheSmallerThanACatalog(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.Cache = &Cache{MaxBytes: 1}
		for _, name := range r.tenants("t", 20, proc("p", opensKey)) {
			r.app(name).expect("EXEC p", "open_key")
		}
		r.equal("queries", r.count("definitions"), 20)
		text := ""
		for i := range 2 * minValues {
			text += fmt.Sprintf("EXEC dbo.p%d ", i)
		}
		r.app("db").expect(text, "unread")
		r.between("queries for more than fits", r.count("definitions", "db"), 1, 2*maxStages)
	})
}

// Cache keys built on the allocation-free request path must equal those from
// lookup.key.
func TestKeys(t *testing.T) {
	for _, ref := range []statement.Reference{{Name: "p"}, {Schema: "s", Name: "pé😀"}, {Triggers: true, Schema: statement.AnyName, Name: "t"}} {
		for _, home := range []string{"", "app"} {
			l, n := newLookup(ref, home), statement.ObjectName{Schema: utf16Of(ref.Schema), Name: utf16Of(ref.Name)}
			if got := string(appendKeyOf(nil, ref.Triggers, n, home)); got != l.key() {
				t.Errorf("%v: %q, want %q", ref, got, l.key())
			}
		}
	}
	simulate(t, func(r *rig) {
		k, name := r.app("db"), statement.ObjectName{Name: utf16Of("p")}
		k.expect("EXEC p", "")
		advanceTime(0)
		r.equal("allocations for a cached procedure", testing.AllocsPerRun(10, func() {
			k.Begin(r.lib, k.place, k.login)
			k.Procedure(name)
		}), 0)
	})
}

// fill reads procedures for tenants that each have 30 views, a login, and either their own
// database or their own schema. It returns how much the heap has grown, in MB.
func fill(r *rig, tenants, procedures int, databases bool) float64 {
	var clients []*client
	var refs []statement.Reference
	for i := range procedures {
		refs = append(refs, statement.Reference{Name: fmt.Sprint("usp_OrderStep", i)})
	}
	for i := range tenants {
		name, database := fmt.Sprintf("tenant_%06d", i), "db"
		if databases {
			database = name
		}
		for _, ref := range refs {
			r.create(database, proc(name+"."+ref.Name, "SELECT 1"))
		}
		for v := range 30 {
			r.create(database, object{kind: "V", schema: name, name: fmt.Sprint("vw_Report", v)})
		}
		clients = append(clients, r.client(&account{server: r.server, name: name, schema: name}, database))
	}
	before := liveHeap()
	for _, k := range clients {
		k.Begin(r.lib, k.place, k.login)
		k.Read(refs)
	}
	return liveHeap() - before
}

func TestDefaultCacheHolds30000Tenants(t *testing.T) {
	simulate(t, func(r *rig) {
		const sample = 50
		fill(r, sample, 20, true)
		r.equal("modules", r.lib.Len(), 20*sample)
		r.between("bytes for all", r.lib.cache().Bytes()/sample*30_000, 1, DefaultCacheBytes)
	})
}

// BenchmarkTenants fills the cache with 2,500 tenants, and compares its estimate with the heap.
func BenchmarkTenants(b *testing.B) {
	for _, c := range []struct {
		layout     string
		procedures int
	}{{"schemas", 20}, {"schemas", 200}, {"databases", 20}} {
		b.Run(fmt.Sprint(c.layout, "-", c.procedures), func(b *testing.B) {
			for b.Loop() {
				r := &rig{newServer(), b, new(Library)}
				b.ReportMetric(fill(r, 2500, c.procedures, c.layout == "databases"), "heap-MB")
				b.ReportMetric(float64(r.lib.cache().Bytes())/1e6, "cache-MB")
				b.ReportMetric(float64(r.lib.Len()), "modules")
				r.close()
			}
		})
	}
}

// Active buckets evict the values of an idle one, and concurrently evict each other's.
func TestEvictionAcrossLibraries(t *testing.T) {
	simulate(t, func(r *rig) {
		r.digests, r.lib.Cache = true, &Cache{MaxBytes: 100 << 10}
		names := r.tenants("t", 40, proc("p", opensKey))
		use := func(r *rig) {
			for _, name := range names {
				r.app(name).expect("EXEC p", "open_key")
			}
		}
		use(r)
		var buckets sync.WaitGroup
		for range 3 {
			other := &rig{r.server, r.t, &Library{Cache: r.lib.Cache}}
			defer other.lib.Close()
			buckets.Go(func() { use(other) })
		}
		buckets.Wait()
		r.between("catalogs of the idle bucket", r.lib.Status().Cached, 1, minValues)
		r.equal("manifests", r.count("manifest"), 1)
	})
}

func TestSetLimit(t *testing.T) {
	simulate(t, func(r *rig) {
		const small, large = 32 << 10, 1 << 20
		cache := &Cache{MaxBytes: small}
		r.lib.Cache = cache
		cache.SetLimit(large)
		for _, name := range r.tenants("t", 100, proc("p", "SELECT 1 INTO ##t")) {
			r.app(name).expect("EXEC p", "global_temp")
		}
		advanceTime(0)
		r.between("bytes under a higher limit", cache.Bytes(), small+1, large)
		cache.SetLimit(small)
		r.between("bytes under a lower limit", cache.Bytes(), 1, small)
	})
}

// Len returns the number of cached summaries. Shared ones count for each database.
func (l *Library) Len() (n int) {
	defer l.lock()()
	for _, c := range l.catalogs {
		n += len(c.entries)
		if c.shared.current {
			l.cache().withLock(func() { n += len(c.shared.set.analyses) })
		}
	}
	return n
}
