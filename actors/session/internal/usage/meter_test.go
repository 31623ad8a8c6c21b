package usage

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/observation/workload"
)

// totals is an Account that adds everything up.
type totals struct {
	born         time.Time
	waited, held time.Duration
	last         workload.Cost
	calls        uint64
}

func (a *totals) Born() time.Time { return a.born }

func (a *totals) AddLeases(waited, held time.Duration) {
	a.waited, a.held = a.waited+waited, a.held+held
}

func (a *totals) AddRequest(c workload.Cost) { a.last = c }

func (a *totals) AddStatement(_ time.Time, _ *workload.Shape, s workload.Sum) {
	a.calls += uint64(s.Calls)
}

func newMeter() (*Meter, *totals) {
	m, a := new(Meter), &totals{born: time.Now().Add(-time.Minute)}
	m.Init(a)
	return m, a
}

func TestWaitsAreAddedUp(t *testing.T) {
	m, a := newMeter()
	answer := func(asked time.Duration, g bucket.Grant) {
		m.waits.since = asked
		m.EndWait(g, a.born.Add(time.Minute))
	}
	answer(50*time.Second, bucket.Grant{Lease: &bucket.Lease{Waited: 4 * time.Second}})
	answer(57*time.Second, bucket.Grant{Lease: &bucket.Lease{Waited: 2 * time.Second, Warm: true}})
	answer(59*time.Second, bucket.Grant{Err: context.Canceled})
	answer(0, bucket.Grant{Lease: &bucket.Lease{Waited: time.Hour}})
	got := m.Read(time.Minute)
	if want := (Waits{Queued: 6 * time.Second, Count: 2, Longest: 4 * time.Second, Connecting: 7 * time.Second}); got.Waits != want || got.Waiting {
		t.Errorf("got %+v, want %+v and no wait in progress", got, want)
	}
}

func TestAbandonedWaitIsCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, a := newMeter()
		m.BeginWait(nil)
		<-time.After(time.Second)
		if longest := m.Settle(); longest != time.Second || a.waited != time.Second {
			t.Errorf("longest wait %v, charged %v", longest, a.waited)
		}
	})
}

func TestLeaseOfASessionIsChargedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, a := newMeter()
		l := &bucket.Lease{Granted: time.Now(), Waited: time.Millisecond}
		m.AttachForSession(l, nil)
		<-time.After(time.Second)
		m.Detach(time.Now())
		m.ChargeLease(l)
		if a.held != time.Second || a.waited != time.Millisecond {
			t.Errorf("held %v, waited %v", a.held, a.waited)
		}
	})
}

// A service may release its backend after the connection has closed.
func TestLeaseIsChargedAfterClose(t *testing.T) {
	m, a := newMeter()
	m.Attach(&bucket.Lease{Granted: a.born})
	m.BeginStatement(Statement{Shape: workload.Named("slow")}, a.born, false)
	m.Close(time.Second, false)
	m.Detach(a.born.Add(time.Second + time.Millisecond))
	if a.held != time.Second+time.Millisecond || a.calls != 1 || !a.last.Failed {
		t.Errorf("%+v", a)
	}
}

func TestCostOfAStatement(t *testing.T) {
	m, a := newMeter()
	m.BeginStatement(Statement{Shape: workload.Named("one")}, a.born.Add(time.Second), false)
	m.waits.since = time.Second
	m.EndWait(bucket.Grant{Lease: &bucket.Lease{Waited: 2 * time.Second}}, a.born.Add(3*time.Second))
	m.RequestSent(a.born.Add(3 * time.Second))
	if live := m.Read(4 * time.Second).Statement; !live.Running || live.Waited != 2*time.Second || live.Served != time.Second {
		t.Errorf("while it runs: %+v", live)
	}
	u := m.EndStatement(8*time.Second, 7, false, true)
	m.Publish(&u)
	m.Park(false)
	if want := (workload.Cost{Waited: 2 * time.Second, Served: 5 * time.Second, Rows: 7, Pinned: true}); a.last != want || a.calls != 1 {
		t.Errorf("got %+v in %d calls, want %+v", a.last, a.calls, want)
	}
}
