package session

import (
	"log/slog"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// The timer of the identity hold saves the client's values, which is counted as a round trip.
func TestPanicInAnIdleTaskEndsOneSession(t *testing.T) {
	t.Parallel()
	p := startProcesses(t, func(o *setup) {
		o.limit = 1
		o.transaction.StoredCode = nil
		o.transaction.IdentityHold = time.Millisecond
		o.roundTrips = roundtrip.NewCounters(func(p roundtrip.Purpose, _ bool) roundtrip.Counter {
			if p == roundtrip.SaveValues {
				return panickingCounter{}
			}
			return new(count)
		})
	})
	n, reporter := p.from, &panics.Reporter{Log: slog.New(slog.DiscardHandler)}
	n.srv.Metrics.Panics = reporter
	other, victim := n.connect(credentials()), n.connect(credentials())
	query(t, victim, "INSERT items (n) VALUES (1)")
	expectClosed(t, victim)
	holdsOnServer(t, other, "(SELECT COUNT(*) FROM items) = 1")
	if got := reporter.Counts(); got["idle_task"] != 1 || got["request"] != 0 {
		t.Errorf("panics: %v", got)
	}
}
