package command

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// By default Go lets the heap grow to twice of what is live before it collects. With
// many idle clients that is much memory for a program that allocates little. What
// collecting costs is the rate of allocation over that share of growth, however
// large the heap is: so the share follows the rate.

const (
	// fullRate is the rate of allocation, in bytes a second, at which the heap grows
	// as much as by default. On a mostly idle node the collector scans about 400 MB per
	// second, so it uses 2% of a core at this rate and at all lower ones.
	fullRate = 8 << 20
	// leastGrowth is what the heap may always grow by, in bytes.
	leastGrowth = 4 << 20
	// leastPercent bounds what a wrong guess costs when a calm node gets busy.
	leastPercent = 10
	// goPercent is Go's default.
	goPercent = 100
	// calmEvery is how many seconds there are at least between two times at which memory
	// goes back. Each reads the heap twice, which a node that is busy now and then, and has
	// many clients, would pay for all the time.
	calmEvery = 60
)

// gcPercent returns by how much the heap may grow, in percent of what is live.
func gcPercent(live, perSecond uint64) int {
	if live <= leastGrowth || perSecond >= fullRate {
		return goPercent
	}
	return int(max(perSecond*goPercent/fullRate, leastGrowth*100/live, leastPercent))
}

// paceCollector keeps the garbage collector's percentage at what suits the node, until
// stop is called. GOGC wins.
func paceCollector() (stop func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var pacing sync.WaitGroup
	pacing.Go(func() { keepPace(ctx) })
	return func() {
		cancel()
		pacing.Wait()
	}
}

func keepPace(ctx context.Context) {
	const every = time.Second
	tick := time.NewTicker(every)
	defer tick.Stop()
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(heap)
	allocated, pace := heap[1].Value.Uint64(), pace{now: goPercent, most: goPercent}
	defer debug.SetGCPercent(goPercent)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		metrics.Read(heap)
		all := heap[1].Value.Uint64()
		changed, calm := pace.step(gcPercent(heap[0].Value.Uint64(), (all-allocated)/uint64(every/time.Second)))
		allocated = all
		if changed {
			debug.SetGCPercent(pace.now)
		}
		if calm {
			runtime.GC() // gives up the stacks of goroutines that have ended; the next one frees them
			debug.FreeOSMemory()
		}
	}
}

// pace is how much the heap may grow, in percent.
type pace struct {
	now  int
	most int // since the node was calm last
	wait int // seconds until it may count as calm again
}

// step takes what would suit the node now, once a second. calm means that a busy time is
// over: what it has left of memory can go back to the system.
func (p *pace) step(want int) (changed, calm bool) {
	if want < p.now { // in steps: load comes back
		want = max(want, p.now/2)
	}
	changed, p.now = want != p.now, want
	p.most = max(p.most, want)
	p.wait = max(p.wait-1, 0)
	if calm = !changed && p.now <= p.most/2 && p.wait == 0; calm {
		p.most, p.wait = p.now, calmEvery
	}
	return changed, calm
}
