package report

import (
	"testing"

	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/internal/pins"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
)

func TestIdleHold(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*Status)
		want   string
	}{
		"a possible write":  {func(*Status) {}, "transaction_writes"},
		"a brief hold":      {func(s *Status) { s.Usage.Backend.Held-- }, ""},
		"a reader":          {func(s *Status) { s.Obstacle = readonly.None }, ""},
		"a recent reader":   {func(s *Status) { s.Obstacle = readonly.NotIdleLongEnough }, ""},
		"a past obstacle":   {func(s *Status) { s.Transaction = 0 }, ""},
		"a running request": {func(s *Status) { s.Phase = phase.Busy }, ""},
		"an unread result":  {func(s *Status) { s.Phase, s.Unread = phase.Busy, blockedWriteThreshold }, "unread_result"},
		"a buffered result": {func(s *Status) { s.Phase, s.Unread, s.Served = phase.Busy, blockedWriteThreshold, true }, "transaction_writes"},
		"session pooling":   {func(s *Status) { s.LeasesPerRequest = false }, ""},
	} {
		s := Status{
			Tenant: tenantstats.Tenant{Bucket: "b1"}, Pins: new(pins.List).Snapshot(), Phase: phase.Idle, LeasesPerRequest: true,
			Transaction: 1, Obstacle: readonly.Writes, Usage: usage.Reading{Attached: true, Backend: usage.Backend{Held: minIdleHold}},
		}
		tt.change(&s)
		standing, _ := s.Standing()
		if doing, _ := s.Doing(); doing.IdleHold != tt.want || standing.IdleHold != tt.want {
			t.Errorf("%s: %q and %q, want %q", name, doing.IdleHold, standing.IdleHold, tt.want)
		}
	}
}
