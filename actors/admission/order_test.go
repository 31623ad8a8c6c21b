package admission

import (
	"math/rand/v2"
	"testing"
	"time"
)

const (
	tick      = 50 * time.Millisecond
	perSecond = int(time.Second / tick)
	maxWait   = 30 * perSecond // in one line
)

// schedule describes lines in series, each of which admits one waiter per tick. All times are in ticks.
type schedule struct {
	seed     uint64
	length   int
	load     func(now int) float64 // arrivals per tick
	timeouts []int                 // of the clients, chosen at random
	work     int                   // from the last admission to the end of a call
	stall    [2]int                // a period without admissions
	// In a series, an earlier line admits half as many more.
	series bool
	// A transaction gets its first response after one tick.
	transaction bool
	// unnoticed means that the node never learns of a client that gives up after its admission.
	unnoticed bool
}

type call struct {
	born, timeout int
	turns         []*Waiter // one for each line that it has joined
	ended         int       // 0 while it lasts
	completed     bool
}

func timeOf(ticks int) time.Time { return time.Unix(1e9, 0).Add(time.Duration(ticks) * tick) }

// simulation runs a schedule on real lines.
type simulation struct {
	schedule
	now    int
	lines  []line
	events map[int][]func()
}

func (s *simulation) after(ticks int, c *call, f func()) {
	s.events[s.now+ticks] = append(s.events[s.now+ticks], func() {
		if c.ended == 0 {
			f()
		}
	})
}

// advance moves c to its next line, or starts its work.
func (s *simulation) advance(c *call) {
	if len(c.turns) == len(s.lines) {
		s.start(c)
		return
	}
	l := &s.lines[len(c.turns)]
	w := &Waiter{Since: timeOf(c.born), Deadline: timeOf(s.now + maxWait), admit: func() { s.advance(c) }}
	c.turns = append(c.turns, w)
	l.join(w, timeOf(s.now))
	s.after(maxWait, c, func() {
		if l.abandon(w, timeOf(s.now)) {
			c.ended = s.now
		}
	})
}

func (s *simulation) start(c *call) {
	answer := func() {
		for i, w := range c.turns {
			s.lines[i].recordAnswer(w, timeOf(s.now))
		}
	}
	if s.transaction {
		s.after(1, c, answer)
	}
	s.after(s.work, c, func() {
		answer()
		c.ended = s.now
		c.completed = true
	})
}

func (s *simulation) giveUp(c *call) {
	c.ended = s.now
	for i, w := range c.turns {
		if !s.lines[i].abandon(w, timeOf(s.now)) && !s.unnoticed {
			s.lines[i].recordGiveUp(w, timeOf(s.now))
		}
	}
}

// run returns all calls. With fifo, the lines learn no timeouts, and so admit in arrival order.
func (c schedule) run(fifo bool) (calls []*call) {
	s := simulation{schedule: c, lines: make([]line, 1), events: map[int][]func(){}}
	if s.series {
		s.lines = make([]line, 2)
	}
	admit := func(l *line) {
		if fifo {
			l.patience.Emptied()
		}
		if l.len() > 0 && (s.now < s.stall[0] || s.now >= s.stall[1]) {
			l.popNext(timeOf(s.now)).admit()
		}
	}
	r := rand.New(rand.NewPCG(s.seed, 1))
	for ; s.now < s.length || len(s.events) > 0; s.now++ {
		for n := s.load(s.now); s.now < s.length && r.Float64() < n; n-- {
			c := &call{born: s.now, timeout: s.timeouts[r.IntN(len(s.timeouts))]}
			calls = append(calls, c)
			s.after(c.timeout, c, func() { s.giveUp(c) })
			s.advance(c)
		}
		for _, f := range s.events[s.now] {
			f()
		}
		delete(s.events, s.now)
		if s.series && s.now%2 == 0 {
			admit(&s.lines[0])
		}
		for i := range s.lines {
			admit(&s.lines[i])
		}
	}
	return calls
}

func countCalls(calls []*call, matches func(*call) bool) (n int) {
	for _, c := range calls {
		if matches(c) {
			n++
		}
	}
	return n
}

func hasFailed(c *call) bool { return !c.completed }

func TestOverloadedLineAdmitsWaitersThatCanFinish(t *testing.T) {
	const from, to = 80 * perSecond, 100 * perSecond
	for name, s := range map[string]schedule{
		"statements": {}, "transactions": {transaction: true}, "in series": {series: true}, "unnoticed cancels": {unnoticed: true},
	} {
		for _, load := range []float64{1.1, 1.5, 2, 5, 10} {
			s.length = to
			s.work = perSecond / 2
			s.timeouts = []int{5 * perSecond}
			s.load = func(int) float64 { return load }
			completed := countCalls(s.run(false), func(c *call) bool { return c.completed && c.ended >= from && c.ended < to })
			if completed < (to-from)*9/10 {
				t.Errorf("%s at %v times the capacity: %d of %d possible calls complete", name, load, completed, to-from)
			}
		}
	}
}

// The first response of a transaction does not show how long the rest takes.
func TestLongTransactionsCompleteSoonAfterAnOverloadBegins(t *testing.T) {
	const from, to = 25 * perSecond, 40 * perSecond
	for _, load := range []float64{2, 5} {
		s := schedule{length: to, work: 2 * perSecond, transaction: true, timeouts: []int{10 * perSecond}, load: func(int) float64 { return load }}
		completed := countCalls(s.run(false), func(c *call) bool { return c.completed && c.ended >= from && c.ended < to })
		if completed < (to-from)*9/10 {
			t.Errorf("at %v times the capacity, %d of %d possible calls complete", load, completed, to-from)
		}
	}
}

// Where arrival order serves every call, so must the line. Otherwise it may fail 10% more.
func TestDisturbancesFailNoMoreThanArrivalOrder(t *testing.T) {
	const patient = 100 * perSecond
	flawless := 0
	seeds := []uint64{233} // calls without a timeout expire at the age at which the others give up
	for seed := range uint64(40) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 2))
		s := schedule{seed: seed, length: 80 * perSecond, work: 1 + r.IntN(10), series: r.IntN(3) == 0, transaction: r.IntN(2) == 0}
		s.timeouts = [][]int{{maxWait - 1}, {maxWait / 3}, {patient}, {maxWait - 1, patient}, {1, maxWait / 2, patient}}[r.IntN(5)]
		s.stall = [2]int{perSecond, r.IntN(40 * perSecond)}
		steady, burstAt, burst := 0.3+0.6*r.Float64(), r.IntN(s.length), r.IntN(2)*r.IntN(maxWait)
		s.load = func(now int) float64 {
			if now == burstAt {
				return float64(burst)
			}
			return steady
		}
		got, fifo := countCalls(s.run(false), hasFailed), countCalls(s.run(true), hasFailed)
		if got*10 > fifo*11 {
			t.Errorf("%+v: %d calls fail, and %d in arrival order", s, got, fifo)
		}
		if fifo == 0 {
			flawless++
		}
	}
	if flawless == 0 {
		t.Error("arrival order fails calls in every schedule")
	}
}

func TestLineRecoversAfterAnOverload(t *testing.T) {
	const end = 60 * perSecond
	s := schedule{length: 2 * end, work: perSecond / 2, timeouts: []int{5 * perSecond}, load: func(now int) float64 {
		if now < end {
			return 5
		}
		return 0.5
	}}
	if n := countCalls(s.run(false), func(c *call) bool { return c.born > end+perSecond && !c.completed }); n > 0 {
		t.Errorf("%d calls fail after the overload", n)
	}
}

// Half of the clients cancel after one tick, while the others wait for up to 20 s.
func TestCancelsCostNoOtherWaiterItsPlace(t *testing.T) {
	s := schedule{length: 20 * perSecond, work: 1, timeouts: []int{1, 2 * maxWait}, load: func(int) float64 { return 4 }}
	fifo := s.run(true)
	for i, c := range s.run(false) {
		if c.timeout > 1 && (!c.completed || c.ended != fifo[i].ended) {
			t.Fatalf("got %+v; in arrival order %+v", c, fifo[i])
		}
	}
}
