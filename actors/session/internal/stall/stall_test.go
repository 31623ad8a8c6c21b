package stall

import (
	"testing"
	"time"
)

func TestDetector(t *testing.T) {
	var d Detector
	now := time.Now()
	expect := func(when string, want bool) {
		t.Helper()
		if d.Delayed(now) != want {
			t.Errorf("%s: got %v", when, !want)
		}
	}
	run := func(length time.Duration) {
		for range length / Interval {
			now = now.Add(Interval)
			d.Tick(now)
		}
	}
	expect("before the first tick", false)
	run(time.Minute)
	expect("without a stall", false)
	now = now.Add(time.Second)
	expect("before the first tick after a stall", true)
	d.Tick(now)
	run(catchUp - Interval)
	expect("while the node catches up", true)
	run(Interval)
	expect("afterwards", false)
	d.Stop()
	now = now.Add(time.Hour)
	expect("after Stop", false)
}
