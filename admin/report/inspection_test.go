package report

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/observation/readiness"
)

func TestInspectionIsRecommendedWhereItHelps(t *testing.T) {
	for _, tc := range []struct {
		obstacle        readonly.Obstacle
		on, recommended bool
	}{{readonly.Writes, false, true}, {readonly.Writes, true, false}, {readonly.Isolation, false, false}, {readonly.Nested, false, false}} {
		o := observation("b1", 80, 8, readiness.Finding{Reason: readiness.ReasonIdleTransaction, Examples: []readiness.Example{{Object: tc.obstacle.String()}}})
		o.InspectTransactions = tc.on
		o.Pooling, o.Connections, o.Measured = "transaction", 0, measurement("b1").Measured // observe mode has ended
		if notes := strings.Join(build(o).Buckets[0].Notes, " "); strings.Contains(notes, "set pool.inspect_transactions") != tc.recommended {
			t.Errorf("%+v: %s", tc, notes)
		}
	}
}

func TestLimitAllowsForEachNodesReservedConnection(t *testing.T) {
	limit := func(on bool) int {
		var parts []Part
		for _, node := range []string{"n1", "n2", "n3"} {
			o := observation("b1", 30, 4)
			o.InspectTransactions = on
			parts = append(parts, Part{Version: PartVersion, Node: node, Buckets: []Observation{o}})
		}
		return Build(parts, now).Buckets[0].RecommendedConnections
	}
	if off, on := limit(false), limit(true); on != off+2 {
		t.Errorf("%d connections with inspection, and %d without", on, off)
	}
}

func TestReserveCountsOnceInAFleet(t *testing.T) {
	bucket := func(reserve int) Bucket {
		var parts []Part
		for _, node := range []string{"n1", "n2", "n3"} {
			o := observation("b1", 30, 4)
			o.Reserve = reserve
			parts = append(parts, Part{Version: PartVersion, Node: node, Buckets: []Observation{o}})
		}
		return Build(parts, now).Buckets[0]
	}
	without, with := bucket(0), bucket(6)
	if with.Reserve != 6 {
		t.Errorf("reserve_connections is %d, want 6", with.Reserve)
	}
	if added := with.RecommendedConnections - without.RecommendedConnections; added != 8 {
		t.Errorf("the reserve adds %d connections, want 6, and 2 for rounding", added)
	}
}
