package bucket

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// askExtended sends the request of a connected client.
func (r *rig) askExtended(scope wait.Scope) *sess {
	s := r.session(16)
	s.trusted = true
	s.extension = scope
	s.ask("ann", "p")
	synctest.Wait()
	return s
}

func (s *sess) mustBeServed() *sess {
	s.rig.t.Helper()
	if g := s.wait(); g.Err != nil {
		s.rig.t.Fatal(g.Err)
	}
	return s
}

func TestLimitOfAnExtendedWait(t *testing.T) {
	for _, tc := range []struct {
		scope                 wait.Scope
		timeout, paused, want time.Duration
	}{
		{wait.InOutage, 30 * time.Second, 0, 30 * time.Second},
		{wait.Always, 0, 0, 5 * time.Minute},
		{wait.Always, 30 * time.Second, 0, 5 * time.Minute},
		{wait.Always, 7 * time.Minute, 0, 7 * time.Minute},
		{wait.Always, 30 * time.Second, 11 * time.Minute, 16 * time.Minute},
		{wait.Always, 7 * time.Minute, time.Minute, 8 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: tc.timeout})
			defer r.end()
			r.askExtended(wait.Never).mustBeServed()
			start, s := time.Now(), r.askExtended(tc.scope)
			<-time.After(10 * time.Second)
			_ = r.gov.Tell(Pause{})
			<-time.After(tc.paused)
			_ = r.gov.Tell(Resume{})
			if g := s.wait(); causeOf(g.Err) != refusal.QueueTimeout || time.Since(start).Round(time.Second) != tc.want {
				t.Errorf("%+v: %v after %v", tc, g.Err, time.Since(start))
			}
		})
	}
}

func TestExtendedWaitsKeepTheirOrderAndIgnoreTheQueueLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 1, RefuseEarly: true}, QueueSettings{Timeout: time.Second, MaxSize: 2})
		defer r.end()
		holder := r.askExtended(wait.Never).mustBeServed()
		var waiters []*sess
		for i := range 100 { // two arrive for each that is served
			if i < 50 {
				waiters = append(waiters, r.askExtended(wait.Always), r.askExtended(wait.Always))
			}
			<-time.After(200 * time.Millisecond)
			if i == 50 && (r.metrics.Gauges.Extended.Load() == 0 || causeOf(r.askExtended(wait.InOutage).wait().Err) != refusal.QueueFull) {
				t.Error("the extended waits are not counted, or the limits do not apply to others")
			}
			holder.release(Unused)
			holder = waiters[i].mustBeServed()
		}
	})
}

func TestExtendedWaitOutlastsAnOutageAndItsBacklog(t *testing.T) {
	for _, imported := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: 5 * time.Second})
			defer r.end()
			if imported { // as after an upgrade during the outage
				_ = r.gov.Tell(Import{Login: &tds.Login7{Version: tds.V74}, Reply: func(uint64) {}})
			} else {
				r.askExtended(wait.Never).mustBeServed().release(Broken)
			}
			r.srv.refuse.Store(new(error(&backend.DialError{Address: "db:1433", Err: errors.New("connection refused")})))
			first, second := r.askExtended(wait.InOutage), r.askExtended(wait.InOutage)
			<-time.After(time.Minute)
			r.srv.refuse.Store(nil)
			first.mustBeServed()
			<-time.After(time.Minute)
			first.release(Unused)
			second.mustBeServed()
		})
	}
}

func TestUnansweredLoginExtendsWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: 5 * time.Second})
		defer r.end()
		r.srv.login = 10 * time.Second
		first, second := r.askExtended(wait.InOutage), r.askExtended(wait.InOutage)
		first.mustBeServed().release(Unused)
		second.mustBeServed()
	})
}

// Other clients keep giving up after 3 s, so the queue leaves arrival order.
func TestExtendedWaitIsServedInAnOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: 3 * time.Second})
		defer r.end()
		const work, timeout = 500 * time.Millisecond, 3 * time.Second
		for i := range 300 {
			scope := wait.Never
			if i%50 == 49 {
				scope = wait.Always
			}
			start, s := time.Now(), r.askExtended(scope)
			go func() {
				g := s.wait()
				if scope == wait.Always && (g.Err != nil || time.Since(start) > 2*timeout) {
					t.Errorf("%v after %v", g.Err, time.Since(start))
				}
				if g.Err != nil {
					return
				}
				<-time.After(work)
				if scope == wait.Never && time.Since(start) > timeout {
					g.Lease.Abandon(start.Add(timeout))
				}
				s.release(Unused)
			}()
			<-time.After(work / 5)
		}
		<-time.After(time.Minute)
	})
}
