package bucket

import (
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/backend"
)

// longRequest is a pool with one client, during another client's request that caused a Vacate.
type longRequest struct {
	state  *state
	vacate Vacate
	ended  chan struct{}
	now    time.Time
	logins int
}

func duringLongRequest(t *testing.T, test func(*testing.T, *longRequest)) {
	t.Helper()
	for name, m := range map[string]Vacate{"database": {Database: "App1"}, "login": {Login: "Shop"}} {
		t.Run(name, func(t *testing.T) {
			r := &longRequest{state: newState(Settings{Limit: 10}), vacate: m, ended: make(chan struct{}), now: time.Unix(1000, 0)}
			r.vacate.Until = r.ended
			r.vacate.Reuse = true
			r.state.vacate(r.vacate, r.now)
			test(t, r)
		})
	}
}

func (r *longRequest) pass(d time.Duration) {
	r.now = r.now.Add(d)
	r.state.endVacancies(r.now)
	r.state.limitReuse(r.now)
	r.state.vacancies.expire(&r.state.conns, r.now)
}

func (r *longRequest) pooled() bool { return r.state.conns.idle.len() > 0 }

// query uses a connection for d, and returns the connection's age at the start.
func (r *longRequest) query(d time.Duration) time.Duration {
	c := &backend.Conn{Net: deadSocket{}, Key: backend.Key{User: "shop", Database: "app1"}, Born: r.now}
	if r.pooled() {
		c = r.state.conns.idle.takeOldest()
	} else {
		r.logins++
	}
	age := r.now.Sub(c.Born)
	r.pass(d)
	r.state.makeIdle(c, r.now)
	return age
}

func (r *longRequest) startReuse(t *testing.T) {
	t.Helper()
	r.pass(time.Minute)
	for range closesBeforeReuse + 1 {
		r.query(time.Millisecond)
	}
	if !r.pooled() {
		t.Fatal("a busy connection is not pooled")
	}
}

func TestLoginsDuringALongVacancyDoNotGrowWithTraffic(t *testing.T) {
	duringLongRequest(t, func(t *testing.T, r *longRequest) {
		r.pass(vacateDuration)
		for _, step := range []time.Duration{time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond} {
			r.logins = 0
			for range time.Minute / (2 * step) {
				if age := r.query(step); age > reusePeriod {
					t.Fatalf("a connection was reused after %v", age)
				}
				r.pass(step)
			}
			if r.logins > 63 {
				t.Errorf("a query every %v: %d logins in a minute", 2*step, r.logins)
			}
		}
	})
}

func TestLightTrafficLeavesAVacancyEmpty(t *testing.T) {
	duringLongRequest(t, func(t *testing.T, r *longRequest) {
		for i := range 100 {
			r.query(reusePeriod / closesBeforeReuse)
			if r.pooled() {
				t.Fatalf("query %d left an idle connection", i)
			}
		}
	})
}

func TestReuseInAVacancyEnds(t *testing.T) {
	for name, event := range map[string]func(*longRequest){
		"traffic stops":               func(r *longRequest) { r.pass(reuseIdleTime) },
		"a query outlasts the period": func(r *longRequest) { r.query(reusePeriod) },
		"the request ends": func(r *longRequest) {
			close(r.ended)
			r.pass(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			duringLongRequest(t, func(t *testing.T, r *longRequest) {
				r.startReuse(t)
				event(r)
				if r.pooled() {
					t.Error("a connection stays open")
				}
			})
		})
	}
}

func TestEachRequestStartsWithoutReuse(t *testing.T) {
	duringLongRequest(t, func(t *testing.T, r *longRequest) {
		r.startReuse(t)
		r.state.vacate(r.vacate, r.now)
		for i := range 100 {
			if r.pooled() {
				t.Fatalf("an idle connection after %d queries", i)
			}
			r.query(vacateDuration / 100)
		}
	})
}

func TestGovernorLimitsReuseInAVacancy(t *testing.T) {
	for _, how := range []GiveBack{Known, Used} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, Settings{Limit: 3}, QueueSettings{Timeout: time.Minute})
			defer r.end()
			query := func() (logins int) {
				before := r.srv.logins.Load()
				s := r.requestingSession("ann", false)
				if g := s.wait(); g.Err != nil {
					t.Fatal(g.Err)
				}
				s.release(how)
				<-time.After(10 * time.Millisecond)
				return int(r.srv.logins.Load() - before)
			}
			for range 2 { // the second request must restart the checks
				ended := make(chan struct{})
				r.tell(Vacate{Login: "ann", Until: ended, Reuse: true})
				<-time.After(vacateDuration)
				logins := 0
				for range 50 {
					logins += query()
				}
				if logins != closesBeforeReuse+1 {
					t.Errorf("50 queries caused %d logins", logins)
				}
				<-time.After(reuseIdleTime + reuseCheckInterval)
				if n := r.info().Idle; n != 0 {
					t.Errorf("%d connections stay idle", n)
				}
				query()
				close(ended)
				if query() != 1 {
					t.Error("a connection was reused after the request's end")
				}
				<-time.After(time.Minute)
			}
		})
	}
}

func TestOneRequestCanForbidReuse(t *testing.T) {
	duringLongRequest(t, func(t *testing.T, r *longRequest) {
		r.startReuse(t)
		ended := make(chan struct{})
		r.state.vacate(Vacate{Database: r.vacate.Database, Login: r.vacate.Login, Until: ended}, r.now)
		for i := range 1000 {
			if r.pooled() {
				t.Fatalf("an idle connection after %d queries", i)
			}
			r.query(20 * time.Millisecond)
		}
		close(ended)
		r.startReuse(t)
	})
}
