package memlimit

// Percentages of the cgroup's limit.
const (
	// sendBudgetPercent is the use at which unsent data is bounded. It is below the use at which the admission
	// queue refuses waiters, which is 80% of goLimitPercent.
	sendBudgetPercent = 60
	// goLimitPercent is the highest limit of the garbage collector.
	goLimitPercent = 90
	// gcTargetPercent is the use, including garbage, that the collector tries to stay below.
	gcTargetPercent = 95
	// fullPercent is the use which shows that no process of the group has garbage left to free.
	fullPercent = 97
)

// reading is one measurement, in bytes.
type reading struct {
	usage
	resident int64 // this process's part of usage.processes
	live     int64 // the same without garbage and free pages
}

// plan is the response to a reading, in bytes.
type plan struct {
	sendBudget int64
	goLimit    int64
	// inUse is the use for the admission queue, scaled to the collector's initial limit. Other processes
	// count only once the group is full, because much of their memory may be garbage.
	inUse int64
}

func percentOf(n, p int64) int64 { return n * p / 100 }

// plan takes the cgroup's limit and the collector's initial one.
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
