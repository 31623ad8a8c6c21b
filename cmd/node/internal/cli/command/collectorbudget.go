package command

const (
	// gcIntervalFactor limits collections that only save memory to 2% of a core.
	gcIntervalFactor = 50
	// maxGCIntervalSeconds limits the effect of a collection during which the process was suspended.
	maxGCIntervalSeconds = 180
)

// gcBudget keeps the GC percentage at Go's default for a multiple of the last collection's duration. That
// includes any time in which the collector's threads waited for a CPU.
type gcBudget struct {
	cycles  uint64  // collections so far
	seconds float64 // their total duration, over all threads

	interval, remaining int // in seconds, from the last collection
}

// step is called once per second with the runtime's totals.
func (b *gcBudget) step(cycles uint64, seconds float64) {
	b.remaining = max(b.remaining-1, 0)
	if cycles == b.cycles {
		return
	}
	each := (seconds - b.seconds) / float64(cycles-b.cycles)
	b.interval = int(min(each*gcIntervalFactor, maxGCIntervalSeconds))
	b.remaining = b.interval
	b.cycles = cycles
	b.seconds = seconds
}

// allow returns the percentage to apply instead of the desired one.
func (b *gcBudget) allow(percent int) int {
	if b.remaining > 0 {
		return max(percent, defaultGCPercent)
	}
	return percent
}
