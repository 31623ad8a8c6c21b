package history

import (
	"container/heap"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const (
	safeWait = 10 * time.Second
	ms       = time.Millisecond
)

var dawn = time.Date(2026, 3, 2, 8, 0, 0, 0, time.UTC)

// job is one turn of a simulated program. It begins after its pause, but not before its time of day.
type job struct {
	at, pause, length time.Duration
	isEdit            bool
}

// span is a job that has run.
type span struct {
	Turn
	from, to time.Duration
	isEdit   bool
}

// event is a program's arrival, or the time at which a connection becomes free.
type event struct {
	at           time.Duration
	program, job int
}

type events []event

func (e events) Len() int           { return len(e) }
func (e events) Less(i, j int) bool { return e[i].at < e[j].at }
func (e events) Swap(i, j int)      { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)        { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

// simulate runs the programs on a number of connections, in order of arrival.
func simulate(programs [][]job, connections int) (spans []span, longestWait time.Duration) {
	var arrivals events
	free := make(events, connections)
	arrive := func(program, next int, after time.Duration) {
		if next < len(programs[program]) {
			j := programs[program][next]
			heap.Push(&arrivals, event{max(after+j.pause, j.at), program, next})
		}
	}
	for program := range programs {
		arrive(program, 0, 0)
	}
	for len(arrivals) > 0 {
		a := heap.Pop(&arrivals).(event)
		j, begins := programs[a.program][a.job], max(a.at, free[0].at)
		free[0].at = begins + j.length
		heap.Fix(&free, 0)
		longestWait = max(longestWait, begins-a.at)
		spans = append(spans, span{Turn{uint32(a.program), uint32(a.job)}, begins, begins + j.length, j.isEdit})
		arrive(a.program, a.job+1, begins+j.length)
	}
	return spans, longestWait
}

// measure samples the programs at a generous limit, as that many nodes would. The day begins at start.
func measure(programs [][]job, nodes int, start time.Time) (days []*Day, end time.Time) {
	waiting, _ := simulate(programs, len(programs))
	for range nodes {
		days = append(days, new(Day))
	}
	var running []span
	for now, quiet := time.Duration(0), time.Duration(0); quiet < 2*Step; now += tickLength {
		for len(waiting) > 0 && waiting[0].from <= now {
			running, waiting = append(running, waiting[0]), waiting[1:]
		}
		running = slices.DeleteFunc(running, func(s span) bool { return s.to <= now })
		if len(waiting)+len(running) == 0 {
			quiet += tickLength
		}
		end = start.Add(now)
		for node, d := range days {
			s := Sample{At: end, Mode: Pooled, Members: nodes, Limit: 5000}
			for _, r := range running {
				if int(r.Client)%nodes != node {
					continue
				}
				s.Turns = append(s.Turns, r.Turn)
				if r.isEdit {
					s.Edits++
				} else {
					s.Running++
				}
			}
			d.Record(&s)
		}
	}
	return days, end
}

func merge(days []*Day, steps int, now time.Time) *Timeline {
	var all []Series
	for _, d := range days {
		all = append(all, d.Series(steps, 0))
	}
	return Merge(all, now)
}

// logUniform returns a duration whose order of magnitude is uniform.
func logUniform(r *rand.Rand, low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), r.Float64()))
}

// randomGroup returns programs that hold, send a wave, or work steadily.
func randomGroup(r *rand.Rand) [][]job {
	programs := make([][]job, 5+r.IntN(100))
	at, length, jitter := logUniform(r, time.Second, 2*time.Minute), logUniform(r, 200*ms, 20*time.Second), r.Float64()
	vary := func(d time.Duration) time.Duration { return time.Duration(float64(d) * (1 + jitter*(2*r.Float64()-1))) }
	switch kind, spread := r.IntN(3), logUniform(r, 10*ms, 30*time.Second); kind {
	case 0:
		programs = programs[:len(programs)/3]
		for i := range programs {
			programs[i] = []job{{at: vary(at), length: vary(2 * time.Minute), isEdit: true}}
		}
	case 1:
		repeats := 1 + r.IntN(2)*r.IntN(10)
		for i := range programs {
			for range repeats {
				programs[i] = append(programs[i], job{at: at + spread*time.Duration(i)/time.Duration(len(programs)), length: vary(length)})
			}
		}
	default:
		pause := length + logUniform(r, time.Second, 40*time.Second)
		for i := range programs {
			for range 2 * time.Minute / (pause + length) {
				programs[i] = append(programs[i], job{pause: time.Duration(r.ExpFloat64() * float64(pause)), length: vary(length)})
			}
		}
	}
	return programs
}

// lowestServing returns the lowest number of connections from which on no wait is unsafe.
func lowestServing(programs [][]job, from int) int {
	for ; from > 1; from-- {
		if _, wait := simulate(programs, from-1); wait > safeWait {
			break
		}
	}
	return from
}

func TestPredictedLimitServesRandomLoads(t *testing.T) {
	seeds := 600
	if testing.Short() {
		seeds = 60
	}
	var excess []float64
	for seed := range seeds {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		var programs [][]job
		for range 1 + r.IntN(4) {
			programs = append(programs, randomGroup(r)...)
		}
		days, end := measure(programs, 1, dawn.Add(logUniform(r, ms, time.Minute)))
		timeline, pool := merge(days, 1, end), Pool{Nodes: 1}
		pool.Limit = timeline.LowestLimit(Pooled, pool, safeWait)
		if _, wait := simulate(programs, pool.Limit); wait > safeWait {
			t.Errorf("seed %d: at the predicted limit of %d, the wait is %v instead of %v", seed, pool.Limit, wait, timeline.Predict(Pooled, pool).Length)
		}
		if coarse := merge(days, 4, end).LowestLimit(Pooled, pool, safeWait); coarse < pool.Limit {
			t.Errorf("seed %d: longer steps lower the limit from %d to %d", seed, pool.Limit, coarse)
		}
		excess = append(excess, float64(pool.Limit)/float64(lowestServing(programs, pool.Limit))-1)
	}
	slices.Sort(excess)
	median, p75, p90 := excess[seeds/2], excess[seeds*3/4], excess[seeds*9/10]
	t.Logf("excess over the lowest limit that serves: median %.2f, p75 %.2f, p90 %.2f, highest %.2f", median, p75, p90, excess[seeds-1])
	if median > 0.25 {
		t.Errorf("the median excess is %.2f", median)
	}
}
