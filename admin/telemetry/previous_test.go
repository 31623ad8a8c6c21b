package telemetry

import (
	"io"
	"strings"
	"testing"
)

func TestMetricsIncludeThePreviousProcess(t *testing.T) {
	old, serving := NewMetrics(), NewMetrics()
	for _, m := range []*Metrics{old, serving} {
		for _, name := range []string{"proxy_clients_connected", "proxy_clients_max"} {
			m.set.NewGauge(name, func() float64 { return 4 })
		}
	}
	old.set.NewGauge(`proxy_queue_length{bucket_id="removed"}`, func() float64 { return 1 })
	old.Accepted.Add(100)
	var ended error
	samples := old.SinceNow()
	serving.Include(func() (string, error) { return samples(), ended })
	old.Accepted.Add(2)
	serving.Accepted.Inc()
	want := func(lines ...string) {
		t.Helper()
		var text strings.Builder
		serving.Write(&text)
		for _, line := range lines {
			if !strings.Contains(text.String(), "\n"+line+"\n") || strings.Contains(text.String(), `"removed"`) {
				t.Errorf("want %q and no removed bucket:\n%s", line, &text)
			}
		}
	}
	want("proxy_clients_accepted_total 3", "proxy_clients_connected 8", "proxy_clients_max 4")
	ended = io.EOF
	want("proxy_clients_accepted_total 3", "proxy_clients_connected 4")
}
