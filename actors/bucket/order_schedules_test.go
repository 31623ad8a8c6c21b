package bucket

import (
	"flag"
	"fmt"
	"math"
	"testing"
	"time"
)

var orderSeeds = flag.Uint64("order-seeds", 40, "number of schedules that are compared with arrival order")

// serviceTimes are distributions with a mean of 1.
var serviceTimes = []struct {
	name string
	draw func(*overload) float64
}{
	{"fixed", func(*overload) float64 { return 1 }},
	{"uniform", func(o *overload) float64 { return 0.5 + o.rng.Float64() }},
	{"exponential", func(o *overload) float64 { return o.rng.ExpFloat64() }},
	{"log-normal", func(o *overload) float64 { return math.Exp(o.rng.NormFloat64() - 0.5) }},
}

// disturbedLoad returns a load below the capacity, with a random combination of a stall, a burst, a pause
// and clients that cancel.
func disturbedLoad(seed uint64) (*overload, string) {
	o := newOverload(seed, 1<<(seed%4), sec/2)
	between := func(from, to time.Duration) time.Duration { return from + time.Duration(o.rng.Int64N(int64(to-from))) }
	o.takes = between(sec/10, sec)
	timeouts := [][]time.Duration{{30 * sec}, {15 * sec}, {5 * sec}, {0}, {30 * sec, 0}, {5 * sec, 15 * sec, 30 * sec, 0}}[o.rng.IntN(6)]
	tenants := []int{0, 0, 3, 300000}[o.rng.IntN(4)]
	service := serviceTimes[o.rng.IntN(len(serviceTimes))]
	vary := func(j *job) {
		j.takes = time.Duration(service.draw(o) * float64(o.takes))
		j.timeout = timeouts[o.rng.IntN(len(timeouts))]
		if tenants > 0 {
			j.tenant = fmt.Sprint(o.rng.IntN(tenants))
		}
	}
	load := 0.3 + 0.6*o.rng.Float64()
	o.add(0, 120*sec, load, job{}, vary)
	kinds := 1 + o.rng.IntN(15)
	if at := between(5*sec, 40*sec); kinds&1 != 0 {
		o.stall = [2]time.Duration{at, at + between(sec, 40*sec)}
	}
	if at := between(5*sec, 40*sec); kinds&2 != 0 {
		o.add(at, at+between(sec, 5*sec), 2+10*o.rng.Float64(), job{}, vary)
	}
	if at := between(5*sec, 40*sec); kinds&4 != 0 {
		o.pause = [2]time.Duration{at, at + between(sec, 40*sec)}
	}
	if kinds&8 != 0 {
		o.add(0, 120*sec, 0.1, job{}, vary, func(j *job) { j.timeout = between(sec/20, 20*sec) })
	}
	return o, fmt.Sprintf("%d connections, %s calls of %v, load %.2f, timeouts %v, %d tenants, disturbances %04b", o.limit, service.name, o.takes, load, timeouts, tenants, kinds)
}

func failures(fates []fate) (n int) {
	for _, f := range fates {
		if !f.completed {
			n++
		}
	}
	return n
}

// Where arrival order serves every call, so must the queue. Otherwise it may fail 10% more.
func TestDisturbancesFailNoMoreThanArrivalOrder(t *testing.T) {
	t.Parallel()
	seeds := []uint64{47, 229, 417, 444, 555} // these come close to the limit
	for seed := range *orderSeeds {
		seeds = append(seeds, seed)
	}
	var flawless, total, totalFIFO int
	for _, seed := range seeds {
		o, description := disturbedLoad(seed)
		got, fifo := failures(o.run(t, false)), failures(o.run(t, true))
		if got*10 > fifo*11 {
			t.Errorf("seed %d (%s): %d calls fail, and %d in arrival order", seed, description, got, fifo)
		}
		if fifo == 0 {
			flawless++
		}
		total += got
		totalFIFO += fifo
	}
	if flawless == 0 {
		t.Error("arrival order fails calls in every schedule")
	}
	t.Logf("%d calls fail, and %d in arrival order, which fails none in %d of %d schedules", total, totalFIFO, flawless, len(seeds))
}

func TestShortStallIsNotProlonged(t *testing.T) {
	for _, load := range []float64{0.5, 0.8} {
		o := newOverload(1, 4, sec/10)
		o.stall = [2]time.Duration{2 * sec, 35 * sec}
		o.add(0, 60*sec, load, job{timeout: 30 * sec})
		if got, fifo := failures(o.run(t, false)), failures(o.run(t, true)); got*10 > fifo*11 {
			t.Errorf("load %v: %d calls fail, and %d in arrival order", load, got, fifo)
		}
	}
}

// The clients' timeout is a third of queue_timeout.
func TestOverloadCompletesEveryShapeOfCall(t *testing.T) {
	shapes := map[string]func(*overload, *job){
		"transactions":        func(_ *overload, j *job) { j.statements = 16 },
		"after another queue": func(o *overload, j *job) { j.before = time.Duration(o.rng.Int64N(int64(8 * sec))) },
		"scattered timeouts":  func(o *overload, j *job) { j.timeout += time.Duration(o.rng.Int64N(int64(4 * sec))) },
		"a server that slows down": func(_ *overload, j *job) {
			if j.at < 10*sec {
				j.takes /= 100
			}
		},
	}
	for _, service := range serviceTimes {
		shapes[service.name] = func(o *overload, j *job) { j.takes = time.Duration(service.draw(o) * float64(o.takes)) }
	}
	for name, shape := range shapes {
		for _, load := range []float64{2, 5} {
			o := newOverload(1, 4, sec/2)
			o.add(0, 90*sec, load, job{timeout: 10 * sec}, func(j *job) { shape(o, j) })
			if got := o.completedOfCapacity(o.run(t, false), 30*sec, 90*sec); got < 0.8 {
				t.Errorf("%s at %v times the capacity: %.2f of it completes", name, load, got)
			} else {
				t.Logf("%s at %v times the capacity: %.2f", name, load, got)
			}
		}
	}
}

// A pool of one connection serves few requests from which to learn the clients' timeout.
func TestSmallPoolsLearnQuickly(t *testing.T) {
	const pools = 40
	for _, takes := range []time.Duration{sec, 5 * sec / 2, 4 * sec} {
		for _, load := range []float64{2, 5} {
			var mean float64
			for seed := range uint64(pools) {
				o := newOverload(seed, 1, takes)
				o.add(0, 60*sec, load, job{timeout: 10 * sec}, func(j *job) { j.takes = takes })
				mean += o.completedOfCapacity(o.run(t, false), 20*sec, 60*sec) / pools
			}
			t.Logf("calls of %v at %v times the capacity: %.2f", takes, load, mean)
			if mean < 0.8 {
				t.Errorf("calls of %v at %v times the capacity: %.2f of it completes", takes, load, mean)
			}
		}
	}
}

// In arrival order, no queued call completes, so there is no response to learn from.
func TestCallsOfOverHalfTheTimeoutComplete(t *testing.T) {
	for _, tt := range []struct {
		limit int
		load  float64
	}{{1, 5}, {8, 2}, {8, 5}} {
		pools := 40 / tt.limit
		var mean float64
		for seed := range uint64(pools) {
			o := newOverload(seed, tt.limit, 6*sec)
			o.add(0, 60*sec, tt.load, job{timeout: 10 * sec}, func(j *job) { j.takes = o.takes })
			mean += o.completedOfCapacity(o.run(t, false), 20*sec, 60*sec) / float64(pools)
		}
		if mean < 0.8 {
			t.Errorf("%+v: %.2f of the capacity completes", tt, mean)
		}
	}
}

// completedOfCapacity returns the calls that completed in a period, as a share of the pool's capacity.
func (o *overload) completedOfCapacity(fates []fate, from, to time.Duration) float64 {
	var completed float64
	for _, f := range fates {
		if f.completed && f.ended >= from && f.ended < to {
			completed++
		}
	}
	return completed * float64(o.takes) / float64(to-from) / float64(o.limit)
}

func TestLoginsPassAnOverloadOfPatientCalls(t *testing.T) {
	for _, tenants := range []int{1, 3, 300000} {
		o := newOverload(1, 4, sec/2)
		vary := func(j *job) { j.tenant = fmt.Sprint(o.rng.IntN(tenants)) }
		o.add(0, 120*sec, 3, job{}, vary)
		o.add(60*sec, 120*sec, 0.05, job{user: "new", change: func(r *Request) { r.Trusted = false }}, vary)
		if got := completedShare(o.run(t, false), "new"); got < 1 {
			t.Errorf("%d tenants: %.2f of the logins completed", tenants, got)
		}
	}
}
