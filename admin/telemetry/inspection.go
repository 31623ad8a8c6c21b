package telemetry

import (
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/cluster/blockers"
)

// RegisterInspector registers the metrics of a bucket's inspector and blockers. Calls after the first have no effect.
func (b *BucketMetrics) RegisterInspector(in *inspect.Inspector, w *blockers.Watch) {
	b.inspectorOnce.Do(func() {
		b.set.gaugeOf("proxy_inspected_transactions_total", `,result="empty"`, func() float64 { return float64(in.Status().Empty) })
		b.set.gaugeOf("proxy_inspected_transactions_total", `,result="not_empty"`, func() float64 { return float64(in.Status().NotEmpty) })
		b.set.gaugeOf("proxy_inspection_inactive", "", func() float64 { return bit(in.Status().Mode == inspect.Inactive) })
		b.set.gaugeOf("proxy_idle_blocker_timeouts_total", "", func() float64 { return float64(w.Timeouts()) })
		b.set.gaugeOf("proxy_set_aside_requests", "", func() float64 { return float64(b.Session.SetAside()) })
		b.set.gaugeOf("proxy_set_aside_total", "", func() float64 { return float64(b.Session.SetAsideTotal()) })
		b.set.gaugeOf("proxy_blocked_connections", "", func() float64 {
			if head := w.Report().Head(); head != nil {
				return float64(head.Demand())
			}
			return 0
		})
	})
}
