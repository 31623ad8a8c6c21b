package admission

import (
	"math/rand/v2"
	"testing"
	"time"
)

// offer simulates a line whose server admits one waiter per tick. Clients arrive at load(tick) per
// tick, and give up after patience ticks. A client that is admitted in its last tenth fails too. The
// results count the clients that arrive in the second half of the run.
func offer(seed uint64, ticks, patience int, load func(tick int) float64) (completed, failed int, l *line) {
	r := rand.New(rand.NewPCG(seed, 1))
	l = &line{}
	born, due := map[*waiter]int{}, make([][]*waiter, ticks+patience)
	count := func(w *waiter, n *int) {
		if born[w] >= ticks/2 {
			*n++
		}
	}
	for tick := range ticks {
		for n := load(tick); r.Float64() < n; n-- {
			w := &waiter{}
			born[w], due[tick+patience] = tick, append(due[tick+patience], w)
			l.join(w)
		}
		for _, w := range due[tick] {
			if l.abandon(w) {
				count(w, &failed)
			}
		}
		if l.len() == 0 {
			continue
		}
		if w := l.next(); tick-born[w] < patience*9/10 {
			count(w, &completed)
		} else {
			count(w, &failed)
		}
	}
	return completed, failed, l
}

func TestOverloadedLineAdmitsWaitersThatCanFinish(t *testing.T) {
	const ticks = 20000
	for seed, load := range []float64{1.1, 1.5, 2, 5, 10} {
		if completed, _, _ := offer(uint64(seed), ticks, 500, func(int) float64 { return load }); completed < ticks/2*9/10 {
			t.Errorf("at %v times the capacity, %d of %d possible clients finish", load, completed, ticks/2)
		}
	}
}

// The burst leaves a backlog of 400 ticks, and the load after it drains that only slowly.
func TestBurstThatArrivalOrderServesIsServed(t *testing.T) {
	for seed := range uint64(10) {
		completed, failed, _ := offer(seed, 4000, 500, func(tick int) float64 {
			if tick == 2000 {
				return 400
			}
			return 0.9
		})
		if failed > 0 || completed < 1900 {
			t.Errorf("seed %d: %d clients finish and %d fail", seed, completed, failed)
		}
	}
}

func TestLineReturnsToArrivalOrderAfterAnOverload(t *testing.T) {
	_, failed, l := offer(1, 8000, 500, func(tick int) float64 {
		if tick < 3400 {
			return 5
		}
		return 0.5
	})
	if failed > 0 || l.newestTurns > 0 {
		t.Errorf("%d clients fail after the overload, and %d turns remain for the newest", failed, l.newestTurns)
	}
}

func TestOneImpatientClientDelaysTheOldestByFewTurns(t *testing.T) {
	var l line
	all := make([]*waiter, 100)
	for i := range all {
		all[i] = &waiter{}
		l.join(all[i])
	}
	if !l.abandon(all[50]) || l.abandon(all[50]) {
		t.Fatal("a waiter must leave exactly once")
	}
	for turn := range turnsPerLoss {
		if l.next() != all[99-turn] {
			t.Fatalf("turn %d did not go to the newest waiter", turn)
		}
	}
	if l.next() != all[0] {
		t.Error("the line did not return to arrival order")
	}
}

func TestCancelCountsOnlyAgainstALongLine(t *testing.T) {
	var l line
	now := time.Now()
	l.canceled(now)
	oldest, newest := &waiter{since: now}, &waiter{since: now}
	for _, w := range []*waiter{oldest, {since: now}, newest} {
		l.join(w)
	}
	l.canceled(now.Add(longWait - 1))
	if l.next() != oldest {
		t.Error("a cancel has changed the order of a short line")
	}
	l.canceled(now.Add(longWait))
	if l.next() != newest {
		t.Error("a cancel has not changed the order of a long line")
	}
}

func TestQuota(t *testing.T) {
	const many, ms = 10000, time.Millisecond
	for name, tt := range map[string]struct {
		pass    pass
		waiting [kinds]int
		want    [kinds]allowance
	}{
		"nothing waits":               {pass{}, [kinds]int{}, [kinds]allowance{{0, 64}, {0, 8}, {0, 64}}},
		"a login storm":               {pass{ms, ms}, [kinds]int{3, many, many}, [kinds]allowance{{3, 64}, {2, 0}, {0, 0}}},
		"handshakes keep up":          {pass{ms, ms}, [kinds]int{3, 2, many}, [kinds]allowance{{3, 64}, {2, 8}, {2, 0}}},
		"requests go first":           {pass{9 * ms, 9 * ms}, [kinds]int{many, many, many}, [kinds]allowance{{16, 0}, {0, 0}, {0, 0}}},
		"no login passes a request":   {pass{}, [kinds]int{many, 0, 0}, [kinds]allowance{{16, 0}, {0, 0}, {0, 0}}},
		"a long pass":                 {pass{60 * ms, 10 * ms}, [kinds]int{1, 0, 0}, [kinds]allowance{}},
		"a suspended process":         {pass{time.Second, ms}, [kinds]int{1, 0, 0}, [kinds]allowance{{1, 64}, {0, 8}, {0, 64}}},
		"long passes starve nothing":  {pass{100 * ms, 100 * ms}, [kinds]int{many, many, many}, [kinds]allowance{{5, 0}, {5, 0}, {4, 0}}},
		"shares do not become a rush": {pass{time.Hour, time.Hour}, [kinds]int{many, many, many}, [kinds]allowance{{64, 0}, {8, 0}, {64, 0}}},
	} {
		if got := (&quota{cores: 2}).next(tt.pass, tt.waiting); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

func TestOneShortPassDoesNotOpenTheQueue(t *testing.T) {
	q, waiting := quota{cores: 1}, [kinds]int{Request: 1000}
	q.next(pass{time.Second, busyPass}, waiting)
	if first, second := q.next(pass{}, waiting), q.next(pass{}, waiting); first[Request].waiters != 0 || second[Request].waiters != 8 {
		t.Errorf("the two short passes after a long one admit %v and %v", first, second)
	}
}

func TestLoginsDoNotStarveBehindRequests(t *testing.T) {
	q, logins, connections := quota{cores: 2}, 0, 0
	for range 1000 {
		a := q.next(pass{time.Millisecond, time.Millisecond}, [kinds]int{10000, 10000, 10000})
		logins, connections = logins+a[Login].waiters, connections+a[Connection].waiters
	}
	if logins != 50 || connections != 40 {
		t.Errorf("%d logins and %d connections in a second of CPU time, want 50 and 40", logins, connections)
	}
}

// Each admitted request begins a transaction that uses CPU time in the following passes, on a node with
// a tenth of a core. The node must stay busy without running so many that none ends in time.
func TestLongTransactionsDoNotPileUp(t *testing.T) {
	const cost, slowdown = 200 * time.Microsecond, 10
	for _, statements := range []int{1, 4, 16, 64} {
		q, running := quota{cores: 1}, make([]int, statements) // transactions by their next statement
		var longest time.Duration
		for i := range 2000 {
			var p pass
			for _, n := range running {
				p.cpu += time.Duration(n) * cost
			}
			p.took = p.cpu * slowdown
			if longest = max(longest, p.took); i > 0 && p.cpu == 0 && statements == 1 {
				t.Fatal("the node is idle while requests wait")
			}
			running = append([]int{q.next(p, [kinds]int{Request: 10000})[Request].waiters}, running[:statements-1]...)
		}
		if longest > 4*longPass {
			t.Errorf("with %d statements, a pass takes %v", statements, longest)
		}
	}
}

func TestOnlyRepeatedlyLateTimersCount(t *testing.T) {
	var l lateness
	l.add(time.Minute)
	if l.mean > lateTimers {
		t.Errorf("one suspension gives a mean of %v", l.mean)
	}
	for range 5 {
		l.add(0)
		l.add(3 * lateTimers)
	}
	l.add(0)
	if l.mean <= lateTimers {
		t.Errorf("a process that is suspended half of the time has a mean of %v", l.mean)
	}
}

func TestShortageNeedsLastingEvidenceAndDoesNotFlap(t *testing.T) {
	var s shortage
	got, start := "", time.Now()
	for i, c := range "xx.xxxx.x.x..........." {
		s.observe(c == 'x', start.Add(time.Duration(i)*time.Second), cpuOnset)
		got += map[bool]string{true: "S", false: "."}[s.active]
	}
	if want := "......SSSSSSSSSSSSSSS."; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
