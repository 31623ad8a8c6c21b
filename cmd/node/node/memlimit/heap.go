package memlimit

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"sluice.internal/sluice.git/internal/sleep"
)

const (
	// Go's default GC percentage lets the heap double between collections. A small heap may grow more.
	defaultGCPercent, maxGCPercent = 100, 400
	// smallHeapGrowth is the heap growth, in bytes, below which a collection is not worth its fixed cost.
	smallHeapGrowth = 16 << 20
	// overloadHeapGrowth replaces smallHeapGrowth on a node that is short of CPU. There, each collection
	// scans the stacks of all waiting requests, however small the heap is.
	overloadHeapGrowth = 96 << 20

	tuneInterval = time.Second
	// A node becomes busy when it allocates busyBytes in one tuneInterval. It stays busy until it
	// allocates less than half of that.
	busyBytes = 8 << 20
	// releaseInterval is the minimum time between calls of Release, because each scans the heap twice.
	releaseInterval = time.Minute
)

// gcPercent returns by how much the heap may grow between collections, in percent of the live heap.
func gcPercent(live uint64, shortOfCPU bool) int {
	growth := uint64(smallHeapGrowth)
	if shortOfCPU {
		growth = overloadHeapGrowth
	}
	return int(max(min(growth*100/max(live, 1), maxGCPercent), defaultGCPercent))
}

// releaseTimer decides when a busy period has ended, so that the memory that it needed can be released.
type releaseTimer struct {
	idle     bool          // the node has not been busy since the last Release; startup counts as busy
	cooldown time.Duration // time until the next Release is allowed
}

// due reports whether to call Release now. Call it once per tuneInterval, with the bytes allocated in that interval.
// A node that is short of CPU counts as busy, even though it allocates little.
func (t *releaseTimer) due(allocated uint64, shortOfCPU bool) bool {
	t.cooldown = max(t.cooldown-tuneInterval, 0)
	if allocated >= busyBytes || shortOfCPU {
		t.idle = false
		return false
	}
	if t.idle || t.cooldown > 0 || allocated >= busyBytes/2 {
		return false
	}
	t.idle = true
	t.cooldown = releaseInterval
	return true
}

// heapTuner applies gcPercent and releaseTimer to the process.
type heapTuner struct {
	percent   int    // the GC percentage in effect; 0 before the first step
	allocated uint64 // total bytes allocated as of the previous step
	release   releaseTimer
}

// tuneHeap runs a heapTuner until ctx ends, and then restores Go's default.
func tuneHeap(ctx context.Context, shortOfCPU func() bool) {
	defer debug.SetGCPercent(defaultGCPercent)
	tick := time.NewTicker(tuneInterval)
	defer tick.Stop()
	var h heapTuner
	for sleep.Until(ctx, tick.C) {
		h.step(shortOfCPU())
	}
}

// step adjusts the GC percentage, and releases memory if that is due. It is called once per tuneInterval.
func (h *heapTuner) step(shortOfCPU bool) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(samples)
	live, allocated := samples[0].Value.Uint64(), samples[1].Value.Uint64()
	if percent := gcPercent(live, shortOfCPU); percent != h.percent {
		h.percent = percent
		debug.SetGCPercent(percent)
	}
	if h.release.due(allocated-h.allocated, shortOfCPU) {
		Release()
	}
	h.allocated = allocated
}

// Release returns unused memory to the operating system.
func Release() {
	runtime.GC() // pooled buffers and the stacks of ended goroutines survive one collection
	debug.FreeOSMemory()
}
