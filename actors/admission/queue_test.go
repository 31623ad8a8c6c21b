package admission

import (
	"errors"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

func start(t testing.TB, o Options) *Queue {
	t.Helper()
	q, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(q.Close)
	return q
}

// sleep lets virtual time pass.
func sleep(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestNodeThatKeepsUpBypassesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		passes := 0
		q := start(t, Options{Pass: func() { passes++ }})
		for i := range 3200 {
			if !q.Enter(Request) {
				t.Fatalf("request %d has to wait", i)
			}
			synctest.Wait()
		}
		if passes > 200 || q.Status() != (Status{}) {
			t.Errorf("%d passes for 3,200 requests; status %+v", passes, q.Status())
		}
	})
}

func TestWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume, stop := make(chan struct{}), make(chan struct{})
		q := start(t, Options{Pass: func() { <-resume }})
		var timedOut, withdrawn, admitted error
		var waits sync.WaitGroup
		waits.Go(func() {
			timedOut = q.Wait(&Waiter{Kind: Login, Since: time.Now(), Deadline: time.Now().Add(time.Second)}, nil)
		})
		waits.Go(func() {
			withdrawn = q.Wait(&Waiter{Kind: Login, Since: time.Now(), Deadline: time.Now().Add(time.Hour)}, stop)
		})
		waits.Go(func() {
			admitted = q.Wait(&Waiter{Kind: Login, Since: time.Now(), Deadline: time.Now().Add(time.Hour)}, nil)
		})
		sleep(2 * time.Second)
		close(stop)
		sleep(time.Second)
		close(resume)
		waits.Wait()
		if !errors.Is(timedOut, ErrTimeout) || !errors.Is(withdrawn, ErrWithdrawn) || admitted != nil {
			t.Errorf("the waits ended with %v, %v and %v", timedOut, withdrawn, admitted)
		}
		if got, want := q.Status().Totals[Login], (Totals{Admitted: 1, Abandoned: 2, Waited: 6 * time.Second}); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	})
}

func TestClosedAndNilQueuesAdmitEverything(t *testing.T) {
	q := start(t, Options{})
	q.Close()
	if err := q.Wait(&Waiter{Kind: Request, Since: time.Now(), Deadline: time.Now().Add(time.Hour)}, nil); err != nil {
		t.Error(err)
	}
	if q = nil; !q.Enter(Login) || q.Full(Owner{}) {
		t.Error("a nil queue delays work")
	}
}

func TestSlowPassesAreReportedAsAShortageOfCPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var took atomic.Int64
		changes := make(chan bool, 10)
		q := start(t, Options{
			Pass:    func() { <-time.After(time.Duration(took.Load())) },
			Changed: func(r Resource, short bool) { changes <- short && r == CPU },
		})
		for _, step := range []struct {
			pass  time.Duration
			short bool
		}{{slowPass / 2, false}, {2 * slowPass, true}, {0, false}} {
			took.Store(int64(step.pass))
			sleep(time.Minute)
			if got := q.Status().Short; got != [resources]bool{CPU: step.short} {
				t.Errorf("with passes of %v, the shortages are %v", step.pass, got)
			}
		}
		if len(changes) != 2 || !<-changes || <-changes {
			t.Error("the shortage was not announced once, and its end once")
		}
	})
}

func TestFullNeedsLittleMemoryAndManyWaiters(t *testing.T) {
	for name, tt := range map[string]struct {
		limit, inUse, waiters int64
		full, short           bool
	}{
		"no limit":           {math.MaxInt64, math.MaxInt64 - 1, 1e6, false, false},
		"room":               {100 << 20, 70 << 20, 1e6, false, false},
		"near":               {100 << 20, 85 << 20, 256, true, true},
		"near, but few wait": {100 << 20, 200 << 20, 255, false, true},
		"a larger node":      {4 << 30, 4 << 30, 4095, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var inUse atomic.Int64
			inUse.Store(tt.inUse)
			q := start(t, Options{MemoryLimit: tt.limit, Pass: func() {}, MemoryInUse: inUse.Load})
			for range tt.waiters {
				q.TakePlace(Owner{})
			}
			sleep(idlePassInterval)
			if q.Full(Owner{}) != tt.full || q.Status().Short[Memory] != tt.short {
				t.Errorf("%s: full %t, status %+v", name, q.Full(Owner{}), q.Status())
			}
			inUse.Store(0)
			sleep(idlePassInterval)
			if q.Full(Owner{}) {
				t.Errorf("%s: still full after the memory was freed", name)
			}
		})
	}
}

func TestMemoryInUseCountsLiveDataOnly(t *testing.T) {
	const size = 64 << 20
	read := NewMemoryReader()
	live := make([]byte, size)
	runtime.GC()
	with := read()
	runtime.KeepAlive(live)
	runtime.GC()
	if without := read(); with < size || with-without < size*9/10 {
		t.Errorf("%d bytes in use with %d bytes of live data, and %d without", with, size, without)
	}
}

// With real passes, a flood of work is admitted completely, and in small portions.
func TestFloodIsAdmittedInPortions(t *testing.T) {
	const flood = 5000
	p, err := newPasses()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.close)
	var passes, started atomic.Int64
	arrived := make(chan struct{})
	q := start(t, Options{Pass: func() {
		<-arrived
		p.await()
		passes.Add(1)
	}})
	var work sync.WaitGroup
	for range flood {
		work.Go(func() {
			if q.Wait(&Waiter{Kind: Login, Since: time.Now(), Deadline: time.Now().Add(time.Hour)}, nil) == nil {
				started.Add(1)
			}
		})
	}
	testwait.Until(t, "all logins wait", func() bool { return q.Status().Waiting[Login] == flood })
	close(arrived)
	work.Wait()
	most := (rates[Login].waiters + rates[Login].arrivals) * runtime.GOMAXPROCS(0)
	if started.Load() != flood || int(passes.Load())*most < flood {
		t.Errorf("%d of %d logins started, in %d passes", started.Load(), flood, passes.Load())
	}
}

func BenchmarkEnter(b *testing.B) {
	q := start(b, Options{})
	for b.Loop() {
		if !q.Enter(Request) {
			_ = q.Wait(&Waiter{Kind: Request, Since: time.Now(), Deadline: time.Now().Add(time.Minute)}, nil)
		}
	}
}
