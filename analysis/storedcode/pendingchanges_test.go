package storedcode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

func TestPendingChangesAgreeWithTheirList(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	key := func() objectKey { return objectKey{random.Uint32N(5), random.Uint32N(5)} }
	for range 2000 {
		var p pendingChanges
		for event := range random.Uint64N(6) {
			p.add(objectEvent{key(), event + 1})
		}
		p = p.after(random.Uint64N(3))
		if d, event := (dependencies{key(), key()}), random.Uint64N(6); p.affect(d, event) != objectEvents(p.events).affect(d, event) {
			t.Fatalf("%v, %v up to event %d", p.events, d, event)
		}
	}
}

func TestMigrationOfManySchemasDelaysNoOtherTenant(t *testing.T) {
	withTwoNodes(t, 0, func(_, n *emulatedNode) {
		announce := func(count int) {
			for i := range count {
				n.rig.lib.Apply(Change{"db", true, statement.ObjectChange{Schema: fmt.Sprint("s", i%2500), Name: fmt.Sprint("p", i/2500)}})
			}
		}
		n.useTenant("b", "")
		n.takeQueries()
		announce(10_000)
		for i := range 600 {
			n.server.exec(fmt.Sprintf("CREATE PROC a.new%d AS RETURN", i))
		}
		n.define("ALTER PROC a.p0 AS " + leavesTable)
		advanceTime(time.Second)
		n.useTenant("b", "")
		n.rig.equal("queries before the check", n.takeQueries(), "map[]")
		n.expect("EXEC a.p1", "global_temp")
		n.rig.equal("scans of all text", n.takeQueries()[roundtrip.CatalogDigest], 0)
		n.useTenant("b", "")
		n.rig.equal("queries after the check", n.takeQueries(), "map[]")

		announce(maxPendingIndexed + 1)
		n.useTenant("b", "")
		n.rig.equal("checks beyond the limit", n.takeQueries()[roundtrip.CatalogStamp], 1)
	})
}

type objectEvents []objectEvent

// affect is the plain form of pendingChanges.affect.
func (all objectEvents) affect(d dependencies, event uint64) bool {
	return slices.ContainsFunc(all, func(e objectEvent) bool { return e.event <= event && slices.ContainsFunc(d, e.matches) })
}

func (k objectKey) matches(o objectKey) bool {
	return (k.name == o.name || k.name == 0 || o.name == 0) && (k.schema == o.schema || k.schema == 0 || o.schema == 0)
}
