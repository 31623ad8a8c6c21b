package telemetry

import "sluice.internal/sluice.git/observation/readiness"

// RegisterUse registers the metric that breaks a bucket's use down, as its history does.
func (b *BucketMetrics) RegisterUse(use func() readiness.Demand) {
	b.set.gaugeOf("proxy_connections_needed", `,reason="open_edit"`, func() float64 { return float64(use().Edits) })
	b.set.gaugeOf("proxy_connections_needed", `,reason="pin"`, func() float64 { return float64(use().Pins) })
	b.set.gaugeOf("proxy_connections_needed", `,reason="other_hold"`, func() float64 { return float64(use().Other) })
	b.set.gaugeOf("proxy_connections_needed", `,reason="running"`, func() float64 { return float64(use().Running) })
}
