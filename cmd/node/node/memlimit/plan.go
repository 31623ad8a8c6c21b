package memlimit

// Percentages of the cgroup's limit.
const (
	// sendBudgetPercent is the memory use at which Sluice limits the unsent data in clients' sockets. It is below the
	// use at which the admission queue refuses waiting requests, which is 80% of goLimitPercent.
	sendBudgetPercent = 60
	// goLimitPercent is the highest limit of the garbage collector.
	goLimitPercent = 90
	// gcTargetPercent is the memory use, including garbage, that the collector tries to stay below.
	gcTargetPercent = 95
	// fullPercent is the memory use at which the cgroup counts as full: no process in it has garbage left to free.
	fullPercent = 97
)

// reading is one measurement, in bytes.
type reading struct {
	usage
	resident int64 // this process's part of usage.processes
	live     int64 // resident without garbage and free pages
}

// plan holds the limits that follow from a reading, in bytes.
type plan struct {
	sendBudget int64
	goLimit    int64
	// inUse is the memory use to report to the admission queue, scaled so that the collector's initial limit means
	// full. Other processes count only once the cgroup is full, because much of their memory may be garbage.
	inUse int64
}

func percentOf(n, p int64) int64 { return n * p / 100 }

// plan computes the limits for r. limit is the cgroup's limit, and goLimit the collector's initial limit.
func (r reading) plan(limit, goLimit int64) plan {
	outside := r.kernel + max(r.processes-r.resident, 0)
	least := max(r.live+r.live/4, goLimit/8) // below that, the collector would run constantly
	free := percentOf(limit, fullPercent) - r.processes - r.kernel
	p := plan{
		sendBudget: min(percentOf(limit, sendBudgetPercent)-r.live-outside, free),
		goLimit:    min(goLimit, max(percentOf(limit, gcTargetPercent)-outside, least)),
		inUse:      goLimit,
	}
	share := float64(r.live+r.kernel) / float64(percentOf(limit, goLimitPercent))
	if share < 1 && free > 0 {
		p.inUse = int64(share * float64(goLimit))
	}
	return p
}
