package fleet_test

import (
	"net/http"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

func TestCheckWarnsOfMissingWitnesses(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 8, nodetest.Names(3)...)
	expect := func(name, missing string) {
		t.Helper()
		var out strings.Builder
		if err := fleet.Check(t.Context(), r.Config(name), &out); err != nil {
			t.Fatal(err)
		}
		_, warning, _ := strings.Cut(out.String(), "warning: this node's name, "+name)
		if (warning == "") != (missing == "") || !strings.Contains(warning, missing) {
			t.Errorf("%s should miss %q:\n%s", name, missing, out.String())
		}
	}
	expect("node-1", "")
	expect("ip-10-0-1-10", "(node-1, node-2, node-3)")
	r.StartAll("node-1", "ip-10-0-2-10")
	expect("node-3", "")
	expect("ip-10-0-3-10", "(node-2, node-3)")
	r.StartAll("node-3")
	expect("node-4", "")
}

func TestMissingWitnessesAreAProblemOfAReadyNode(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 8, nodetest.Names(3)...)
	r.UseShortTimings()
	r.StartAll("node-1", "ip-10-0-2-10")
	reports := func(n *nodetest.Node) bool {
		count, _ := n.Metric(t, `proxy_problems{kind="witnesses"}`)
		return count > 0
	}
	for _, n := range r.Nodes {
		nodetest.Eventually(t, "the node reports missing witnesses", func() bool { return reports(n) })
		code, h := n.Health(t)
		ready, _ := n.Get(t, "health", "/health/ready")
		if code != http.StatusOK || ready != http.StatusOK || h.Status != "degraded" {
			t.Errorf("/health returns %d and %s, and /health/ready %d", code, h.Status, ready)
		}
		for _, want := range []string{"(node-2, node-3)", "Redis outage", "Renaming a node drains it"} {
			if problems := h.Problems(); len(problems) != 1 || !strings.Contains(problems[0], want) {
				t.Errorf("the problems %q lack %q", problems, want)
			}
		}
	}
	r.StartAll("node-3")
	for _, n := range r.Nodes {
		nodetest.Eventually(t, "a majority ends the problem", func() bool {
			_, h := n.Health(t)
			return h.Status == "ok" && !reports(n)
		})
	}
}
