package command

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/admission"
)

// By default, Go lets the heap grow to twice its live size before it collects garbage. That wastes
// memory on a node with many idle clients, which allocates little.
//
// The collector's CPU cost is proportional to the allocation rate divided by the GC percentage (GOGC),
// whatever the heap size. So when the rate falls, the node lowers the percentage in proportion, and
// saves memory at a constant cost. But a node that is short of CPU also allocates little, and cannot
// afford that cost. And on a slow or shared machine, a collection can take many times longer than assumed.
// So gcBudget limits these additional collections by their measured duration.

const (
	// defaultGCAllocRate is an allocation rate in bytes per second. At or above it, the node uses Go's
	// default GC percentage. On a mostly idle node the collector scans about 400 MB per second, so
	// this rate costs 2% of a core. Lower rates get a lower percentage, and cost about the same.
	defaultGCAllocRate = 8 << 20
	// minHeapGrowth is the minimum heap growth between collections, in bytes. Go also treats a smaller
	// heap as having this size.
	minHeapGrowth = 4 << 20
	// A small heap is not worth frequent collections. So it may also grow by what the node allocates in
	// gcIntervalSeconds, up to busyHeapGrowth bytes.
	gcIntervalSeconds, busyHeapGrowth = 10, 16 << 20
	// On a node that is short of CPU, the heap may grow by overloadHeapGrowth bytes, within the memory
	// limit. Each collection scans the stacks of all waiters, however small the heap is.
	overloadHeapGrowth, maxOverloadGCPercent = 96 << 20, 400
	// minGCPercent limits the cost of collection when an idle node suddenly gets busy.
	minGCPercent = 10
	// defaultGCPercent is Go's default.
	defaultGCPercent = 100
	// releaseIntervalSeconds is the minimum number of seconds between releases of memory to the OS. Each release
	// scans the heap twice, which would be a constant cost for a node with many clients and bursty
	// load.
	releaseIntervalSeconds = 60
)

// gcPercent returns by how much the heap may grow, in percent of the live heap.
func gcPercent(live, perSecond uint64) int {
	byRate := min(perSecond*defaultGCPercent/defaultGCAllocRate, defaultGCPercent)
	growth := max(min(perSecond*gcIntervalSeconds, busyHeapGrowth), minHeapGrowth)
	return int(max(byRate, growth*100/max(live, minHeapGrowth), minGCPercent))
}

// overloadGCPercent is the least percentage for a node that is short of CPU.
func overloadGCPercent(live uint64) int {
	return int(max(min(overloadHeapGrowth*100/max(live, 1), maxOverloadGCPercent), defaultGCPercent))
}

// paceCollector adjusts the GC percentage to the load until stop is called. GOGC overrides it.
func paceCollector(load *admission.Queue) (stop func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var pacing sync.WaitGroup
	pacing.Go(func() { runGCPacer(ctx, load) })
	return func() {
		cancel()
		pacing.Wait()
	}
}

func runGCPacer(ctx context.Context, load *admission.Queue) {
	const every = time.Second
	tick := time.NewTicker(every)
	defer tick.Stop()
	heap := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/cpu/classes/gc/total:cpu-seconds"},
	}
	metrics.Read(heap)
	allocated, pace := heap[1].Value.Uint64(), gcPacer{percent: defaultGCPercent, peakPercent: defaultGCPercent}
	var budget gcBudget
	applied := defaultGCPercent
	defer debug.SetGCPercent(defaultGCPercent)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		metrics.Read(heap)
		all := heap[1].Value.Uint64()
		want := gcPercent(heap[0].Value.Uint64(), (all-allocated)/uint64(every/time.Second))
		if load.Status().Short[admission.CPU] {
			want = max(want, overloadGCPercent(heap[0].Value.Uint64()))
		}
		budget.step(heap[2].Value.Uint64(), heap[3].Value.Float64())
		calm := pace.step(want)
		allocated = all
		if percent := budget.allow(pace.percent); percent != applied {
			applied = percent
			debug.SetGCPercent(percent)
		}
		if calm {
			pace.secondsUntilRelease = max(pace.secondsUntilRelease, 2*budget.interval)
			runtime.GC() // releases the stacks of exited goroutines; the next collection frees their memory
			debug.FreeOSMemory()
		}
	}
}

// gcPacer tracks the GC percentage: how much the heap may grow between collections.
type gcPacer struct {
	percent             int
	peakPercent         int // highest percentage since memory was last released
	secondsUntilRelease int // seconds until memory may be released again
}

// step moves p.percent toward the target, want. It is called once per second. The result is true when a
// busy period has ended, and the caller should return unused memory to the OS.
func (p *gcPacer) step(want int) (calm bool) {
	// Only a small heap exceeds the default. A fall to the default may therefore mean that the heap has
	// grown, so it applies at once and does not end a busy period.
	if want < p.percent { // decrease gradually, because the load may return
		want = max(want, min(p.percent/2, defaultGCPercent))
	}
	changed := want != p.percent
	p.percent = want
	p.peakPercent = max(p.peakPercent, min(want, defaultGCPercent))
	p.secondsUntilRelease = max(p.secondsUntilRelease-1, 0)
	if calm = !changed && p.percent <= p.peakPercent/2 && p.secondsUntilRelease == 0; calm {
		p.peakPercent, p.secondsUntilRelease = p.percent, releaseIntervalSeconds
	}
	return calm
}
