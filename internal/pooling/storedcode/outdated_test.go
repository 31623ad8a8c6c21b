package storedcode

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/statement"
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
		harmless := &node{lookup: newLookup(statement.Reference{Schema: "dbo", Name: "p"}, "dbo"), module: statement.Nothing()}

		r.create("db", proc("p", opensKey))
		r.lib.Changed("db")
		k.expect("EXEC q", "")
		c.store(fetchedAt, []*node{harmless}, time.Now())
		k.expect("EXEC dbo.p", "open_key")
	}, proc("p", "RETURN"), proc("q", "RETURN"))
}
