package status

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/internal/platform/crashes"
)

func TestTheServingProcessReportsCrashesAsOneProblem(t *testing.T) {
	n, recent := Node{Life: new(lifecycle.Process)}, []crashes.Crash{{PID: 7, Version: "0.12.0"}, {PID: 5}}
	n.Life.Enter(lifecycle.Serving)
	if got := n.crashProblems(recent); len(got) != 1 || got[0].Kind != "crash" || !strings.HasPrefix(got[0].Text, "process 7 (version 0.12.0) crashed") {
		t.Errorf("got %+v", got)
	}
	if got := (Health{Crashes: recent}).ProblemList(); len(got) > 0 {
		t.Errorf("a crash changes the status that a load balancer reads: %+v", got)
	}
	n.Life.Enter(lifecycle.HandingOver)
	if got := n.crashProblems(recent); len(got) > 0 {
		t.Errorf("a replaced process reports %+v", got)
	}
}
