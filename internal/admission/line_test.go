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

func TestQuota(t *testing.T) {
	const many = 10000
	for name, tt := range map[string]struct {
		used             time.Duration
		requests, logins int
		want             [kinds]allowance
	}{
		"nothing waits":             {0, 0, 0, [kinds]allowance{{0, 64}, {0, 8}}},
		"a login storm":             {0, 3, many, [kinds]allowance{{3, 64}, {2, 0}}},
		"requests go first":         {9 * time.Millisecond, many, many, [kinds]allowance{{25, 0}, {0, 0}}},
		"no login passes a request": {0, many, 0, [kinds]allowance{{16, 0}, {0, 0}}},
		"long passes admit more":    {50 * time.Millisecond, many, many, [kinds]allowance{{66, 0}, {5, 0}}},
		"but not without limit":     {time.Hour, many, many, [kinds]allowance{{272, 0}, {32, 0}}},
	} {
		if got := (&quota{cores: 2}).next(tt.used, tt.requests, tt.logins); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

func TestLoginsDoNotStarveBehindRequests(t *testing.T) {
	q, logins := quota{cores: 2}, 0
	for range 1000 {
		logins += q.next(300*time.Microsecond, 10000, 10000)[Login].waiters
	}
	if logins != 30 {
		t.Errorf("%d logins in 300 ms of CPU time, want 30", logins)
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
