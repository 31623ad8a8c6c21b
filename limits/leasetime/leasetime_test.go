package leasetime

import (
	"testing"
	"time"
)

func TestPatienceFollowsTheUsualLease(t *testing.T) {
	var e Estimate
	for _, step := range []struct {
		what        string
		count       int
		leased      time.Duration
		least, most time.Duration
	}{
		{"no lease", 0, 0, time.Second, time.Second},
		{"short requests", 50, 100 * time.Millisecond, time.Second, time.Second},
		{"one report", 1, time.Hour, time.Second, time.Second},
		{"slow requests", 12, 5 * time.Second, 6 * time.Second, 10 * time.Second},
		{"short requests again", 20, 100 * time.Millisecond, time.Second, time.Second},
	} {
		for range step.count {
			e.Add(step.leased)
		}
		if got := e.Patience(); got < step.least || got > step.most {
			t.Errorf("after %s: %s, want %s to %s", step.what, got, step.least, step.most)
		}
	}
}
