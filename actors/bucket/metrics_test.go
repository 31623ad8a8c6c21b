package bucket

import (
	"os"
	"strings"
	"testing"
)

// closeReasons lists every argument of Metrics.Closed.
var closeReasons = []string{
	"broken", "clean_failed", "database_released", "died_while_idle", "evicted", "fits_no_client", "login_changed", "max_idle_time", "max_lifetime",
	"over_the_limit", "password_checked", "paused", "reset_unsafe", "shutting_down", "slot_lost", "target_changed",
}

// The reference must list every reason for closing a connection.
func TestReferenceHasTheReasonsToClose(t *testing.T) {
	data, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	_, row, ok := strings.Cut(string(data), "| `proxy_backend_closes_total` |")
	if !ok {
		t.Fatal("docs/reference/metrics.md lacks the metric")
	}
	row, _, _ = strings.Cut(row, "\n")
	for _, reason := range closeReasons {
		if !strings.Contains(row, " "+reason) {
			t.Errorf("docs/reference/metrics.md lacks %s", reason)
		}
	}
}
