package telemetry

import (
	"fmt"
	"log/slog"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// RegisterCodeCache registers the metrics of the node's cache of stored code.
func (m *Metrics) RegisterCodeCache(c *storedcode.Cache) {
	m.set.NewGauge("proxy_code_cache_bytes", func() float64 { return float64(c.Bytes()) })
	m.set.NewGauge("proxy_code_cache_max_bytes", func() float64 { return float64(c.Limit()) })
	m.set.NewGauge("proxy_code_cache_evictions_total", func() float64 { return float64(c.Evictions()) })
}

// RegisterStoredCode registers the metrics of a bucket's stored code library. Calls after the first have no effect.
func (b *BucketMetrics) RegisterStoredCode(l *storedcode.Library) {
	b.code.Do(func() {
		b.set.gaugeOf("proxy_code_check_delay_seconds", "", func() float64 { return l.Status().Delay.Seconds() })
		b.set.gaugeOf("proxy_code_holds", "", func() float64 { return float64(l.Status().Holds) })
		b.set.gaugeOf("proxy_code_problems", "", func() float64 { return float64(len(l.Problems())) })
	})
}

// Failures returns the recorder that counts and logs the bucket's failed internal queries.
func (b *BucketMetrics) Failures(log *slog.Logger) *roundtrip.Failures {
	series := func(p roundtrip.Purpose) roundtrip.Counter {
		return b.counters.get("proxy_node_query_failures_total", fmt.Sprintf(",purpose=%q", p))
	}
	series(roundtrip.Catalog) // create the counter at 0, so that a query of the metric has a result
	return roundtrip.NewFailures(log, func(p roundtrip.Purpose) { series(p).Inc() })
}
