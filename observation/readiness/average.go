package readiness

import "time"

// averageIntervals is the length of the moving average, in sample intervals: 10 seconds.
const averageIntervals = 100

// movingAverage finds the highest 10-second average of the connections in use. That many connections can do the work
// of any 10 seconds within 10 seconds, however unevenly the work arrives.
//
// It keeps one value for each SampleInterval of the clock, rather than for each sample, because a busy node misses
// samples and a report takes extra ones.
type movingAverage struct {
	values       [averageIntervals]int // a ring
	current      int64                 // the interval of the latest sample, counted from the start of the measurement
	sum, highest int                   // highest is the highest sum so far
}

// add records the connections in use at a time since the start of the measurement. An interval without a sample
// repeats the previous value, and an interval with several samples gets the highest.
func (a *movingAverage) add(elapsed time.Duration, inUse int) {
	interval := int64(elapsed.Round(SampleInterval) / SampleInterval)
	previous := a.values[a.current%averageIntervals]
	if interval <= a.current {
		a.set(a.current, max(previous, inUse))
		return
	}
	for missed := a.current + 1; missed < interval && missed <= a.current+averageIntervals; missed++ {
		a.set(missed, previous)
	}
	a.set(interval, inUse)
	a.current = interval
}

func (a *movingAverage) set(interval int64, inUse int) {
	value := &a.values[interval%averageIntervals]
	a.sum += inUse - *value
	*value = inUse
	a.highest = max(a.highest, a.sum)
}

// busiest returns the highest average. It rounds up, so that the sum of many nodes' small averages is never too low.
func (a *movingAverage) busiest() int { return (a.highest + averageIntervals - 1) / averageIntervals }
