package storedcode

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// A definition that was fetched before the cache was invalidated, and arrives afterwards, is not cached.
func TestOutdatedReadIsNotStored(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.app("db")
		k.expect("EXEC q", "")
		unlock := r.lib.lock()
		c := r.lib.catalogs[catalogKey{Database: "db"}]
		unlock()
		fetchedAt := c.version.Load()
		harmless := &node{lookup: newLookup(statement.Reference{Schema: "dbo", Name: "p"}, "dbo"), result: result{module: statement.Nothing()}}

		r.create("db", proc("p", opensKey))
		r.lib.Changed("db")
		k.expect("EXEC q", "")
		c.store(fetchedAt, []*node{harmless}, time.Now())
		k.expect("EXEC dbo.p", "open_key")
	}, proc("p", "RETURN"), proc("q", "RETURN"))
}

// A GRANT or REVOKE changes what a login can read, but not the stamp.
func TestCheckNoticesAChangedPermission(t *testing.T) {
	rows := []string{"s1 1 2026-01-01", "a"}
	ask := func(Query) ([]string, error) { return rows, nil }
	before, err := checkDatabase(ask, "db", nil, checkOptions{})
	if err != nil || before.canViewDefinitions {
		t.Fatalf("before the GRANT: %+v, %v", before, err)
	}
	rows = append(rows, "v")
	if after, err := checkDatabase(ask, "db", before, checkOptions{}); err != nil || !after.canViewDefinitions {
		t.Errorf("after the GRANT: %+v, %v", after, err)
	}
}

// A request that has waited in the queue meanwhile would run another procedure than the analyzed one.
func TestNewDefaultSchemaOutdatesAnAnalysis(t *testing.T) {
	simulate(t, func(r *rig) {
		a := &account{server: r.server, name: "app", schema: "a"}
		k := r.client(a, "db")
		k.expect("EXEC b.p", "open_key", "EXEC p", "")
		busy := r.client(a, "db") // keeps the routine checks going
		work(minInterval, k)
		work(2*schemaIntervalFactor*minInterval, busy)
		r.equal("stale before the change", k.Stale(), false)
		r.locked(func() { a.schema = "b" })
		work(2*schemaIntervalFactor*minInterval, busy)
		r.equal("stale after the change", k.Stale(), true)
	}, proc("a.p", "RETURN"), proc("b.p", opensKey))
}
