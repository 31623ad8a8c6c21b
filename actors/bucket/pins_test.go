package bucket

import (
	"testing"
	"time"
)

// pin sends n requests that will pin. Each runs the callback once it has a connection.
func (x *traffic) pin(n int, hold func(release func())) {
	for range n {
		x.sessions++
		r := request(x.sessions, "app", "db", "p")
		r.Trusted, r.Key.Transaction, r.Login, r.Pins = true, true, nil, true
		r.arrived, r.deadline = x.now, x.now.Add(time.Hour)
		x.holds[r] = hold
		x.carryOut(x.st.acquire(r, x.now))
	}
}

func holdForever(func()) {}

func (x *traffic) wantPinned(after time.Duration, want int) {
	x.t.Helper()
	x.run(after)
	if got := x.st.conns.countPinned(); got != want {
		x.t.Fatalf("%d connections are pinned after %v, want %d", got, x.now.Sub(epoch), want)
	}
}

func pinTraffic(t *testing.T, limit int) *traffic {
	return newTraffic(t, limit, 10*time.Millisecond, 10*time.Millisecond)
}

func TestPinnedJobsGetASecondConnection(t *testing.T) {
	for _, tc := range []struct {
		limit, reserve int
		work           time.Duration
	}{
		{2, 0, 0},
		{2, 0, 500 * time.Millisecond},
		{6, 0, 5 * time.Second},
		{12, 0, 0},
		{12, 0, 3 * time.Second},
		{40, 0, 8 * time.Second},
		{12, 1, time.Minute},
	} {
		x, done := pinTraffic(t, tc.limit), 0
		x.st.settings.Reserve = tc.reserve
		jobs := 4 * (tc.limit - 1)
		x.pin(jobs, func(release func()) {
			x.after(tc.work, func() { x.send("app", "", func() { done++; release() }) })
		})
		x.run(6 * (tc.work + time.Second))
		if done != jobs {
			t.Errorf("%+v: %d of %d jobs are done", tc, done, jobs)
		}
	}
}

func TestUnusedMarginCanBePinned(t *testing.T) {
	for _, limit := range []int{1, 2, 12, 50} {
		x := pinTraffic(t, limit)
		x.pin(limit, holdForever)
		x.wantPinned(marginWait/2, max(limit-1, 1))
		x.wantPinned(2*marginWait, limit)
	}
}

func TestBriefPinsUseTheWholePool(t *testing.T) {
	x := pinTraffic(t, 4)
	x.pin(200, func(release func()) { x.after(100*time.Millisecond, release) })
	x.wantPinned(2*marginWait, 4)
}

func TestReserveIsNeverPinned(t *testing.T) {
	x := pinTraffic(t, 6)
	x.st.settings.Reserve = 2
	x.pin(12, holdForever)
	x.wantPinned(time.Minute, 4)
}

func TestPinningRequestsDoNotStarve(t *testing.T) {
	x, done := pinTraffic(t, 12), 0
	x.loop(30, "app", "")
	x.run(time.Second)
	x.pin(11, holdForever)
	x.wantPinned(marginWait/2, 10)
	x.wantPinned(marginWait, 11)
	var again func(func())
	again = func(release func()) { done++; release(); x.pin(1, again) }
	x.pin(1, again)
	x.run(lastConnectionWait + 5*time.Second)
	if done < 10 {
		t.Errorf("%d brief pins were served: only the first should wait for the margin", done)
	}
}

func TestNodeAsksForSlotsBeyondItsMargin(t *testing.T) {
	x := pinTraffic(t, 30)
	x.carryOut(x.st.entitle(Entitle{Version: 1, Slots: 2}))
	x.pin(2, holdForever)
	x.wantPinned(2*localWait, 1)
	x.st.now = x.now
	u := x.st.usage()
	x.carryOut(x.st.entitle(Entitle{Version: 2, Slots: u.InUse + u.Waiting}))
	x.wantPinned(localWait, 2)
}

func TestLeaseInTheMarginCannotBePinned(t *testing.T) {
	for pinned, want := range []bool{true, true, false} {
		x := newTraffic(t, 3, time.Millisecond, time.Hour)
		x.pin(pinned, holdForever)
		x.send("app", "", func() {})
		x.run(time.Second)
		if got := x.st.conns.leases[x.sessions].TryPin(); got != want {
			t.Errorf("with %d of 3 pinned, TryPin is %v", pinned, got)
		}
	}
}

// Permanent pins reach into the margin. A job pins another connection from time to time, beside short requests.
func TestJobsBesidePermanentPinsWaitAtMostOnce(t *testing.T) {
	for locks, first := range map[int]time.Duration{13: 0, 14: 0, 15: lastConnectionWait} {
		x := pinTraffic(t, 16)
		x.pin(locks, holdForever)
		x.run(time.Minute)
		var short func()
		short = func() { x.send("app", "", func() {}); x.after(200*time.Millisecond, short) }
		short()
		for job := range 5 {
			x.run(2 * time.Second)
			began, waited := x.now, time.Hour
			x.pin(1, func(release func()) { waited = x.now.Sub(began); x.after(1200*time.Millisecond, release) })
			x.run(lastConnectionWait + 2*time.Second)
			if waited > first+5*x.login {
				t.Errorf("%d locks: job %d waited for %v", locks, job, waited)
			}
			first = 0
		}
	}
}

func TestLostRequestClosesTheMargin(t *testing.T) {
	x := pinTraffic(t, 4)
	x.pin(3, holdForever)
	x.pin(1, func(release func()) {
		x.send("app", "", func() {})
		second := x.st.pending[x.sessions]
		x.after(5*time.Second, func() { x.st.withdraw(second); release() })
	})
	x.wantPinned(10*time.Second, 3)
	x.pin(1, holdForever)
	x.wantPinned(marginWait/2, 3)
}
