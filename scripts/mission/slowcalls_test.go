package main

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

func TestSlowCallsAreAttributedToDeployments(t *testing.T) {
	r := newLegacyResult(guideVariant(t, "--only guide --warm-up 10s --duration 30s"))
	add := func(n int, due, latency time.Duration) {
		for range n {
			r.byVersion[tds.V71].add(sample{due: due, end: due + latency, served: true})
		}
	}
	add(50, time.Second, time.Minute) // in the warm-up
	add(297, 12*time.Second, 5*time.Millisecond)
	add(2, 26400*time.Millisecond, 40*time.Millisecond)
	add(1, 26600*time.Millisecond, 90*time.Millisecond)
	if got, want := r.slowestCalls(), "2 of 3 during deployments; 3 at 26s"; got != want {
		t.Errorf("the slowest calls are %q, want %q", got, want)
	}
	if got := r.deploymentMedian(); got != 40 {
		t.Errorf("the median during deployments is %g ms", got)
	}
}
