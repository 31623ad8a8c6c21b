package admission

import (
	"runtime"
	"time"
)

// Resource is something that a node can be short of.
type Resource uint8

// The resources.
const (
	CPU Resource = iota
	Memory
	resources
)

// Resources lists all resources.
var Resources = [resources]Resource{CPU, Memory}

// String returns the resource's label in metrics and the log.
func (r Resource) String() string { return [...]string{"cpu", "memory"}[r] }

const (
	// idlePassInterval is how often a node without arrivals measures a pass and its memory.
	idlePassInterval = time.Second
	// memoryInterval is the minimum time between two readings of the memory in use.
	memoryInterval = 20 * time.Millisecond
	// A node is short of CPU once passes or waits have taken longer than slowPass for cpuOnset.
	slowPass, cpuOnset = 250 * time.Millisecond, 3 * time.Second
	// It is also short of CPU if its timers fire later than lateTimers on average. A node with small
	// pools has little running work, so its passes are short even if it is suspended most of the time.
	lateTimers = 100 * time.Millisecond
	// recovery is how long a shortage is still reported after its last sign, so that it does not flap.
	recovery = 10 * time.Second
)

// run completes a pass whenever one is requested, and continuously while there are waiters.
func (q *Queue) run(o *Options) {
	tick := time.NewTicker(idlePassInterval)
	defer tick.Stop()
	quota := quota{cores: runtime.GOMAXPROCS(0)}
	var (
		scarce     shortage // of memory
		memoryRead time.Time
		late       lateness
	)
	for {
		select {
		case <-q.stop:
			return
		case due := <-tick.C:
			late.add(time.Since(due))
			quota.cores = runtime.GOMAXPROCS(0) // follows a container's CPU limit
		case <-q.wake:
		}
		if quota.pace.spent() { // continuous passes would use up the CPU quota
			quota.rested(measure(func() { time.Sleep(paceRest) }))
		}
		p := measure(o.Pass)
		now := time.Now()
		oldest, waiting := q.admit(&quota, p, now)
		if waiting {
			q.requestPass()
		}

		if slow := max(p.took, oldest) > slowPass || late.mean > lateTimers; q.observeCPU(slow, now) {
			o.Changed(CPU, slow)
		}
		if q.memory.limited() && now.Sub(memoryRead) >= memoryInterval {
			memoryRead = now
			if near := q.memory.observe(o.MemoryInUse()); scarce.observe(near, now, 0) {
				q.memory.short.Store(near)
				o.Changed(Memory, near)
			}
		}
	}
}

// measure returns the time that f takes, and the CPU time that the process uses meanwhile.
func measure(f func()) pass {
	began, cpuBefore := time.Now(), cpuTime()
	f()
	return pass{took: time.Since(began), cpu: cpuTime() - cpuBefore}
}

func (q *Queue) observeCPU(slow bool, now time.Time) (changed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.cpu.observe(slow, now, cpuOnset)
}

// lateness is a moving average of how late a timer fires.
type lateness struct{ mean time.Duration }

// add limits each sample, so that one long suspension of the process is no shortage.
func (l *lateness) add(d time.Duration) { l.mean += (min(d, 3*lateTimers) - l.mean) / 4 }

// shortage turns single observations into a state that does not flap.
type shortage struct {
	active bool
	since  time.Time // when observations began to contradict active; zero if the last one agreed
}

// observe records an observation, and reports whether it has begun or ended the shortage.
func (s *shortage) observe(short bool, now time.Time, onset time.Duration) (changed bool) {
	if short == s.active {
		s.since = time.Time{}
		return false
	}
	if s.since.IsZero() {
		s.since = now
	}
	if s.active && now.Sub(s.since) < recovery || !s.active && now.Sub(s.since) < onset {
		return false
	}
	s.active, s.since = short, time.Time{}
	return true
}
