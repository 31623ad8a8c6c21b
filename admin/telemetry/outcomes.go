package telemetry

import (
	"fmt"
	"io"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/admin/status"
)

// writeSymptoms writes the node's own problems, and the SHOW TIMEOUTS counts that an alert sums over all nodes.
func writeSymptoms(w io.Writer, s status.Symptoms) {
	count := map[string]int{}
	for _, p := range fleetsummary.ProblemsOf(s) {
		count[p.Kind]++
	}
	for _, kind := range status.ProblemKinds {
		fmt.Fprintf(w, "proxy_problems{kind=%q} %d\n", kind, count[kind])
	}
	for _, r := range s.Outcomes {
		c := status.OutcomesOf(r)
		fmt.Fprintf(w, "proxy_recent_outcomes{bucket_id=%q,kind=\"completed\"} %d\n", r["bucket"], c.Completed)
		fmt.Fprintf(w, "proxy_recent_outcomes{bucket_id=%q,kind=\"failed\"} %d\n", r["bucket"], c.Failed())
		fmt.Fprintf(w, "proxy_recent_outcomes{bucket_id=%q,kind=\"failed_clients\"} %d\n", r["bucket"], c.Clients)
	}
}
