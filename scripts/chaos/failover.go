package main

import (
	"fmt"
	"slices"
	"time"
)

// During a Redis failover, usage may be below failoverPercent of the limits for at most failoverBound.
const (
	failoverPercent = 90
	failoverBound   = 5 * time.Second
)

// judgeRedisFailovers returns one report line per Redis failover. The line gives the longest time
// that clients used less than failoverPercent of the limits, their mean usage, and how long nodes
// were without the ledger. missed repeats the lines in which usage stayed low for longer than
// failoverBound.
func judgeRedisFailovers(list []Sample, done []Mark, limit int, end time.Time) (lines, missed []string) {
	for i, m := range done {
		if m.Step.Fault != RedisOver && m.Step.Fault != RedisCrash {
			continue
		}
		phase := span{m.From, end}
		if next := slices.IndexFunc(done[i+1:], func(m Mark) bool { return !m.Step.Fault.harmless() }); next >= 0 {
			phase.to = done[i+1+next].From
		}
		low := longestBelow(list, limit, failoverPercent, phase)
		strange, last := time.Duration(0), m.From
		for _, x := range list {
			if phase.contains(x.At) {
				if x.Strange {
					strange += x.At.Sub(last)
				}
				last = x.At
			}
		}
		text := fmt.Sprintf("%s: clients had less than %d%% of the limit for at most %.2fs, %.1f%% of it on average; nodes were without their ledger for %.1fs",
			m.Step.Fault, failoverPercent, low.Seconds(), 100*meanUsage(list, limit, phase), strange.Seconds())
		if lines = append(lines, text); low > failoverBound {
			missed = append(missed, text)
		}
	}
	return lines, missed
}

// longestBelow returns the longest interval of a phase in which usage stayed below a percentage
// of all limits.
func longestBelow(list []Sample, limit, percent int, phase span) (longest time.Duration) {
	from := phase.from
	for _, x := range list {
		if !phase.contains(x.At) {
			continue
		}
		longest = max(longest, x.At.Sub(from))
		held := 0
		for _, n := range x.Held {
			held += min(n, limit)
		}
		if held*100 >= percent*limit*len(x.Held) {
			from = x.At
		}
	}
	return longest
}
