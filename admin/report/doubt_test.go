package report

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/observation/history"
)

func TestLoadsThatTheReplayOmitsAreUncertain(t *testing.T) {
	generous, tried := recordDay(history.Length, nil), recordDay(history.Length, func(s *history.Sample) { s.Limit = 70 })
	for cause, change := range map[string]func(*BucketHistory){
		"reserve_connections": func(h *BucketHistory) { h.Reserve = 3 },
		"fairness.tenant":     func(h *BucketHistory) { h.IsFair = true },
		"server logins":       func(h *BucketHistory) { h.Kinds = 20 },
	} {
		ask := func(d *history.Day, limit int) LimitBucket {
			parts := fleetOf(d, d, d)
			for _, p := range parts {
				change(&p.History.Buckets[0])
			}
			return BuildLimit(parts, Question{limit, SafeWait, MinDuration}, now).Buckets[0]
		}
		b := ask(generous, 70)
		if b.Answer != Uncertain || !strings.Contains(b.Summary, cause) || !strings.Contains(b.Summary, "To find out") || strings.Contains(b.Summary, "enough") {
			t.Errorf("%s: %s", cause, b.Summary)
		}
		if at, below := ask(generous, b.LowestLimit), ask(generous, b.LowestLimit-1); at.Answer != Enough || below.Answer != Uncertain {
			t.Errorf("%s: at the lowest limit: %s Below it: %s", cause, at.Summary, below.Summary)
		}
		if b := ask(tried, 70); b.Answer != Enough {
			t.Errorf("%s: after a day at that limit: %s", cause, b.Summary)
		}
	}
}
