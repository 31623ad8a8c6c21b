package telemetry

import (
	"fmt"
	"io"

	"sluice.internal/sluice.git/actors/admission"
)

// RegisterAdmission registers the metrics of the node's admission queue.
func (m *Metrics) RegisterAdmission(q *admission.Queue) {
	m.set.RegisterMetricsWriter(func(w io.Writer) {
		s := q.Status()
		for _, k := range admission.Kinds {
			total := s.Totals[k]
			fmt.Fprintf(w, "proxy_admission_waiting{kind=%q} %d\n", k, s.Waiting[k])
			fmt.Fprintf(w, "proxy_admission_waits_total{kind=%q,result=\"admitted\"} %d\n", k, total.Admitted)
			fmt.Fprintf(w, "proxy_admission_waits_total{kind=%q,result=\"abandoned\"} %d\n", k, total.Abandoned)
			fmt.Fprintf(w, "proxy_admission_wait_seconds_total{kind=%q} %g\n", k, total.Waited.Seconds())
		}
	})
}
