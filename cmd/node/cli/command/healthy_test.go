package command

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// expectHealthy repeats sluice status until it prints each text and reports no problem, except a shortage of CPU. The
// nodes rightly report one on a busy machine.
func (o operator) expectHealthy(texts ...string) (out string) {
	o.t.Helper()
	defer func() {
		if o.t.Failed() {
			o.t.Logf("status:\n%s", out)
		}
	}()
	nodetest.Eventually(o.t, fmt.Sprintf("the status has no problem, and prints %q", texts), func() bool {
		var exit int
		out, exit = o.try("status")
		if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
			return false
		}
		return exit == 0 && strings.Contains(out, "OK") || strings.Contains(out, "short of CPU") && o.lacksOnlyCPU()
	})
	return out
}

func (o operator) lacksOnlyCPU() bool {
	var s fleetsummary.Snapshot
	out, _ := o.try("status", "--json")
	if json.NewDecoder(strings.NewReader(out)).Decode(&s) != nil {
		return false
	}
	return len(s.Problems) > 0 && !slices.ContainsFunc(s.Problems, func(p fleetsummary.Problem) bool { return p.Kind != admission.CPU.String() })
}
