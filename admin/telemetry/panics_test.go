package telemetry

import (
	"log/slog"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/panics"
)

func TestRecoveredPanicsAreCounted(t *testing.T) {
	m := NewMetrics()
	m.RegisterPanics(slog.New(slog.DiscardHandler))
	_ = m.Sessions.Panics.Guard(panics.Arrival, func() error { panic("as the test wants") })
	var page strings.Builder
	m.Write(&page)
	for _, want := range []string{`proxy_recovered_panics_total{site="arrival"} 1`, `proxy_recovered_panics_total{site="request"} 0`} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
