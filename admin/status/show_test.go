package status

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cluster/fleet"
)

// For a minute, gossip also lists the previous process of a restarted node.
func TestRestartedNodeIsAlive(t *testing.T) {
	for name, nodes := range map[string][]fleet.NodeReport{
		"the former process last":  {{Node: "node-1", Process: "node-1#2", State: "alive", Version: "v2"}, {Node: "node-1", Process: "node-1#1", State: "left", Version: "v1"}},
		"the former process first": {{Node: "node-1", Process: "node-1#1", State: "left", Version: "v1"}, {Node: "node-1", Process: "node-1#2", State: "alive", Version: "v2"}},
	} {
		table := nodesTable(&fleet.Report{Nodes: nodes, Buckets: []fleet.BucketReport{{
			Bucket: "b", Nodes: []fleet.ShareReport{{Node: "node-1", Process: "node-1#2"}},
		}}}, Query{})
		var text strings.Builder
		if err := table.WriteCSV(&text); err != nil {
			t.Fatal(err)
		}
		if got := text.String(); !strings.Contains(got, "b,node-1,alive,") || !strings.HasSuffix(got, ",v2\n") {
			t.Errorf("%s: %s", name, got)
		}
	}
}
