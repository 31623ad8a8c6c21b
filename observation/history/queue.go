package history

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// replay finds the waits of a timeline at one capacity. A fleet divides its free slots equally among the nodes that want
// them, so a node with more than its share of the work waits longer than a single queue would.
type replay struct {
	timeline *Timeline
	capacity float32
	sharers  int // the nodes that share the capacity
	whole    queue
	nodes    []queue
	// own and demands are scratch space, with an entry for each node.
	own     []interval
	demands []float32
}

// moveDelay is how many seconds a sudden wave loses while slots move to the nodes that need them.
const moveDelay = 1.5

// A node whose share is below smallShare may get no slot at all until its turn, which adds turnDelay seconds to its waits.
const (
	smallShare = 5
	turnDelay  = 2.5
)

// rounding keeps a whole share from being rounded down by the error of a division.
const rounding = 1e-3

func newReplay(t *Timeline, p Pool) *replay {
	n := len(t.nodes)
	return &replay{
		timeline: t, capacity: float32(p.Limit - p.Withheld), sharers: p.Nodes,
		nodes: make([]queue, n), own: make([]interval, n), demands: make([]float32, n),
	}
}

// empty forgets all queued work.
func (r *replay) empty() {
	r.whole = queue{}
	clear(r.nodes)
}

// advance replays the timeline's interval i, and returns its longest wait in seconds.
func (r *replay) advance(i int) float32 {
	v, seconds := &r.timeline.intervals[i], float32(r.timeline.Step().Seconds())
	capacity, free := r.capacity, r.capacity-v.lasting
	if r.whole.backlog == 0 && v.peak+float32(r.sharers) <= capacity { // most of a day
		r.whole = queue{free: free}
		clear(r.nodes)
		return 0
	}
	if free < float32(r.sharers-1) { // so few slots cannot move between the nodes fast enough
		capacity, free = min(capacity, v.lasting), min(free, 0)
	}
	wait := r.whole.advance(v, capacity, seconds)
	if wanted := v.peak - v.lasting; r.sharers > 1 && free > 0 && wanted > free {
		wait += moveDelay * (1 - free/wanted)
	}
	if wait == 0 && r.whole.backlog == 0 || len(r.nodes) < 2 {
		clear(r.nodes)
		return wait
	}
	for n, cells := range r.timeline.nodes {
		r.own[n] = cells[i].decode()
		r.demands[n] = r.demand(n)
	}
	level, unwanted := divide(free, r.demands)
	for n := range r.nodes {
		share := max(float32(math.Floor(float64(level)+rounding)), min(free/float32(len(r.nodes)), 1)) // a share is whole slots
		if unwanted > 0 {
			share = max(unwanted+r.demand(n), free/float32(len(r.nodes)))
		}
		own := r.nodes[n].advance(&r.own[n], r.own[n].lasting+share, seconds)
		if own > 0 && share < smallShare {
			own += turnDelay
		}
		if free > 0 {
			wait = max(wait, own)
		}
	}
	return wait
}

// demand returns the connections with which a node would finish its work within one Step.
func (r *replay) demand(node int) float32 {
	return r.own[node].work + r.nodes[node].backlog/float32(Step/time.Second)
}

// divide shares the free connections max-min fairly. It returns the largest share, or else how many connections remain
// after all demands are met. It sorts demands.
func divide(free float32, demands []float32) (level, unwanted float32) {
	slices.Sort(demands)
	for n, demand := range demands {
		if level = free / float32(len(demands)-n); demand >= level {
			return level, 0
		}
		free -= demand
	}
	return 0, free
}

// queue is the work that waits for connections. Work is in connection-seconds.
type queue struct {
	backlog  float32 // the unfinished work, if each interval's work arrives as late as its peak allows
	even     float32 // the same, if the work arrives evenly
	standing float32 // for how many seconds even has been positive
	stalled  float32 // for how many seconds lasting turns have taken the whole capacity
	free     float32 // the free connections before that
	// highest, rate and rest are the highest backlog, rate and interval.rest of the previous interval.
	highest, rate, rest float32
	isCarried           bool // the backlog has outlasted the previous interval
}

// advance replays an interval of the given length, and returns its longest wait in seconds.
func (q *queue) advance(v *interval, capacity, seconds float32) float32 {
	const long = float32(longTurn / second)
	lasting := min(v.lasting, v.peak)
	work, free := min(v.work, v.peak-lasting), capacity-lasting // the highest values of a step need not coincide
	rate := v.peak - lasting
	var burst float32 // the backlog that builds if the work arrives at the peak rate
	if rate > max(free, 0) {
		burst = (rate - free) * work * float32(Step/time.Second) / rate
	}
	surplus := (work - free) * seconds
	highest := q.backlog + burst
	if further := seconds - float32(Step/time.Second); further > 0 { // each Step within the interval may have these figures
		highest = max(q.backlog, burst) + burst + max(work-free, 0)*further
	}
	isContended := highest > 0 || v.peak > capacity
	before, horizon := *q, q.horizon(seconds)

	q.isCarried = q.backlog > 0 && q.backlog+surplus > 0
	q.backlog, q.even = max(q.backlog+surplus, burst), max(q.even+surplus, 0)
	q.highest = highest
	q.rate = rate
	q.rest = v.rest
	q.standing += seconds
	if q.even == 0 {
		q.standing = 0
	}
	if free <= 0 && isContended {
		q.stalled += seconds
		return long + max(q.stalled, q.backlog/max(cmp.Or(q.free, capacity), 1))
	}
	q.stalled, q.free = 0, max(free, 0)
	if !isContended {
		return 0
	}
	wait := highest/free + v.rest*long/max(rate, free)
	if before.highest > 0 { // turns that ran then may only now have shown their length, or become lasting
		wait = max(wait, before.highest/free+max(before.rest, v.rest)*long/max(before.rate, free))
	}
	if horizon < horizons {
		wait = min(wait, v.rounds[horizon]*long/free)
	}
	return wait
}

// horizon returns the round that includes all clients that may still have work queued, or horizons if none does.
func (q *queue) horizon(seconds float32) int {
	standing := tick(q.standing) * second
	if seconds > float32(Step/time.Second) {
		standing += tick(seconds) * second // the backlog may also have built within this interval
	}
	if standing == 0 && !q.isCarried {
		return 0
	}
	h := 1
	for h < horizons && standing > horizonLengths[h] {
		h++
	}
	return h
}
