package limits

import (
	"testing"
	"time"
)

// A hypervisor can pause a machine with all its clocks. On resuming, the node cannot
// know that others now use the slots of its connections. It finds out from the first
// reply that it receives.
func TestHiddenPause(t *testing.T) {
	for _, pause := range []time.Duration{12 * time.Second, 60 * time.Second, 10 * time.Minute} {
		o := newOutage(t, 0)
		o.moveDemandTo(0)
		o.runUntilInUse(29, 5*time.Second, "before the pause", 0)
		h := o.hosts[0]
		h.proc.frozenUntil, h.proc.clockPause = o.now+pause, pause
		o.after(pause, func() { h.lost += pause })
		o.moveDemandTo(0, 1)
		o.paused = o.now + pause + time.Hour // violations from here on are measured, and do not fail the test
		o.run(pause)
		resumed, last := o.now, o.now
		for o.now < resumed+time.Minute {
			if o.inUse(0, 1, 2) > 30 {
				last = o.now
			}
			o.run(10 * time.Millisecond)
		}
		if last-resumed > o.p.Heartbeat+time.Second {
			t.Errorf("stopped for %s, and above the limit for %s after it", pause, last-resumed)
		}
		t.Logf("stopped for %s: more than 30 connections until %s after it", pause, last-resumed)
	}
}
