package memlimit

import (
	"context"
	"log/slog"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/internal/netio/sendbudget"
	"sluice.internal/sluice.git/internal/sleep"
)

const (
	readInterval = 250 * time.Millisecond
	warnInterval = time.Minute
)

// Monitor follows the memory use of the process and its cgroup. A process has at most one.
type Monitor struct {
	group          cgroup
	log            *slog.Logger
	goLimit        int64 // the garbage collector's initial limit
	adjustsGoLimit bool  // the cgroup has a limit, and GOMEMLIMIT is not set
	sends          sendbudget.Budget

	inUse atomic.Int64 // the latest plan.inUse: the memory use that the admission queue sees
}

// New sets the garbage collector's limit from that of the cgroup, unless GOMEMLIMIT is set.
func New(log *slog.Logger) *Monitor {
	group := findCgroup(readFile("/proc/self/cgroup"), readFile)
	m := &Monitor{group: group, log: log, goLimit: debug.SetMemoryLimit(-1), adjustsGoLimit: group.limit > 0 && os.Getenv("GOMEMLIMIT") == ""}
	if m.adjustsGoLimit {
		m.goLimit = group.limit - percentOf(group.limit, 100-goLimitPercent)
		debug.SetMemoryLimit(m.goLimit)
		log.Info("memory limit set for the garbage collector", "bytes", m.goLimit)
	}
	return m
}

// limited reports whether a cgroup limits the memory. m may be nil.
func (m *Monitor) limited() bool { return m != nil && m.group.limit > 0 }

// Sends returns the budget for writes to clients, or nil if no cgroup limits the memory.
func (m *Monitor) Sends() *sendbudget.Budget {
	if !m.limited() {
		return nil
	}
	return &m.sends
}

// GoLimit returns the garbage collector's limit, without the reductions by Run. m may be nil.
func (m *Monitor) GoLimit() int64 {
	if m == nil {
		return debug.SetMemoryLimit(-1)
	}
	return m.goLimit
}

// Reader returns a function for admission.Options.MemoryInUse, or nil if no cgroup limits the memory.
func (m *Monitor) Reader() func() int64 {
	if !m.limited() {
		return nil
	}
	live := admission.NewMemoryReader()
	return func() int64 { return max(live(), m.inUse.Load()) }
}

// Run adjusts the collector until ctx ends, and then restores its settings. If GOGC is set, it adjusts only
// the limit.
func (m *Monitor) Run(ctx context.Context, shortOfCPU func() bool) {
	var tuning sync.WaitGroup
	defer tuning.Wait()
	if os.Getenv("GOGC") == "" {
		tuning.Go(func() { tuneHeap(ctx, shortOfCPU) }) // a separate goroutine, because Release would delay watchCgroup
	}
	if m.limited() {
		m.watchCgroup(ctx)
	}
}

// watchCgroup periodically reads the cgroup's memory use, and adjusts the collector's limit and the send
// budget to it, until ctx ends.
func (m *Monitor) watchCgroup(ctx context.Context) {
	defer m.setGoLimit(m.goLimit)
	tick := time.NewTicker(readInterval)
	defer tick.Stop()
	live := admission.NewMemoryReader()
	var r reading
	var warned time.Time
	for {
		if u, ok := m.group.usage(); ok {
			r.usage = u
			r.resident = readResident()
		}
		r.live = live()
		p := r.plan(m.group.limit, m.goLimit)
		m.setGoLimit(p.goLimit)
		m.inUse.Store(p.inUse)
		if m.sends.Renew(p.sendBudget) && time.Since(warned) >= warnInterval {
			warned = time.Now()
			m.log.Warn("memory is low, so clients that read slowly keep their server connections",
				"limit_bytes", m.group.limit, "process_bytes", r.processes, "kernel_bytes", r.kernel)
		}
		if !sleep.Until(ctx, tick.C) {
			return
		}
	}
}

// setGoLimit sets the collector's limit, unless GOMEMLIMIT has set it.
func (m *Monitor) setGoLimit(limit int64) {
	if m.adjustsGoLimit {
		debug.SetMemoryLimit(limit)
	}
}

// readResident returns the memory that counts against the collector's limit.
func readResident() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}
