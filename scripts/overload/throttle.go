package main

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/internal/cpuclock"
	"sluice.internal/sluice.git/scripts/rig"
)

const (
	throttleTick = 2 * time.Millisecond
	// throttlePeriod is the longest time for which a node can save its quota, as in a container.
	throttlePeriod = 100 * time.Millisecond
	// shortestStop limits the number of signals, which cost the node CPU time.
	shortestStop = 40 * time.Millisecond
	// longestStop bounds the debt of a node that ran on while this process waited for a CPU.
	// Without it, the rig's own delays would look like slow health checks.
	longestStop = 200 * time.Millisecond
)

// idleTime returns how long the machine's cores have been idle in total, or 0 if that is unknown.
func idleTime() time.Duration {
	text, _ := os.ReadFile("/proc/stat")
	var other, idle, ioWait time.Duration // hundredths of a second
	_, _ = fmt.Sscanf(string(text), "cpu %d %d %d %d %d", &other, &other, &other, &idle, &ioWait)
	return (idle + ioWait) * 10 * time.Millisecond
}

// throttle stops and continues processes until ctx ends, so that each gets the given share of a
// core. Unlike a cgroup, this needs no privileges.
func throttle(ctx context.Context, processes []*rig.Process, cores float64) {
	type account struct {
		used    time.Duration
		credit  float64 // CPU seconds
		stopped bool
	}
	accounts := make([]account, len(processes))
	for i, p := range processes {
		accounts[i].used = cpuclock.Of(p.PID())
		defer p.Signal(syscall.SIGCONT) //nolint:errcheck // an exit is reported elsewhere
	}
	ticker := time.NewTicker(throttleTick)
	defer ticker.Stop()
	for then := time.Now(); ctx.Err() == nil; {
		<-ticker.C
		now := time.Now()
		for i, p := range processes {
			a, used := &accounts[i], cpuclock.Of(p.PID())
			a.credit += now.Sub(then).Seconds()*cores - (used - a.used).Seconds()
			a.credit, a.used = max(-longestStop.Seconds()*cores, min(a.credit, throttlePeriod.Seconds()*cores)), used
			if stop := a.credit < 0 || a.stopped && a.credit < shortestStop.Seconds()*cores; stop != a.stopped {
				signal := syscall.SIGCONT
				if a.stopped = stop; stop {
					signal = syscall.SIGSTOP
				}
				_ = p.Signal(signal) // an exit is reported elsewhere
			}
		}
		then = now
	}
}
