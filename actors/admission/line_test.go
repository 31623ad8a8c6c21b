package admission

import (
	"testing"
	"time"
)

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
		"requests go first":           {pass{7 * ms, 7 * ms}, [kinds]int{many, many, many}, [kinds]allowance{{16, 0}, {0, 0}, {0, 0}}},
		"no login passes a request":   {pass{}, [kinds]int{many, 0, 0}, [kinds]allowance{{16, 0}, {0, 0}, {0, 0}}},
		"a long pass":                 {pass{60 * ms, 10 * ms}, [kinds]int{1, 0, 0}, [kinds]allowance{}},
		"a suspended process":         {pass{time.Second, ms}, [kinds]int{1, 0, 0}, [kinds]allowance{{1, 64}, {0, 8}, {0, 64}}},
		"long passes starve nothing":  {pass{100 * ms, 100 * ms}, [kinds]int{many, many, many}, [kinds]allowance{{13, 0}, {8, 0}, {10, 0}}},
		"shares do not become a rush": {pass{time.Hour, time.Hour}, [kinds]int{many, many, many}, [kinds]allowance{{72, 0}, {8, 0}, {64, 0}}},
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
	if logins != 99 || connections != 80 {
		t.Errorf("%d logins and %d connections in a second of CPU time, want 99 and 80", logins, connections)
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

func TestWaiterLeavesOnce(t *testing.T) {
	var l line
	now := time.Now()
	w := &Waiter{Since: now}
	l.join(w, now)
	if !l.abandon(w, now) {
		t.Error("the waiter was not in the line")
	}
	if l.abandon(w, now) {
		t.Error("the waiter has left twice")
	}
}
