package telemetry

import (
	"fmt"
	"log/slog"

	"sluice.internal/sluice.git/internal/panics"
)

// RegisterPanics sets Sessions.Panics, the reporter that all parts of the node share.
func (m *Metrics) RegisterPanics(log *slog.Logger) {
	r := &panics.Reporter{Log: log}
	m.Sessions.Panics = r
	for site := range r.Counts() {
		m.set.NewGauge(fmt.Sprintf("proxy_recovered_panics_total{site=%q}", site), func() float64 { return float64(r.Counts()[site]) })
	}
}
