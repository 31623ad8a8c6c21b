package bucket

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
)

// Vacate also waits for connections that were already closing.
func TestVacateWaitsForWhatIsClosingAlready(t *testing.T) {
	v, c := newVacancies(), &backend.Conn{Key: backend.Key{Database: "app1"}}
	v.markClosing(c)
	for database, want := range map[string]bool{"app1": true, "app2": false, "": true} {
		if got := v.mayBeConnected(&connections{}, Vacate{Database: database}.scope(), false); got != want {
			t.Errorf("in the way of %q: %v", database, got)
		}
	}
	delete(v.closing, c)
	if v.mayBeConnected(&connections{}, Vacate{Database: "app1"}.scope(), false) {
		t.Error("a closed connection is in the way")
	}
}

// Vacate waits for a login that no request waits for, but not for a client's login.
func TestVacateWaitsForLoginsForNobody(t *testing.T) {
	v, d := newVacancies(), &dial{req: &Request{}, to: destination{database: "App1"}}
	cs := &connections{dials: []*dial{d}}
	if v.mayBeConnected(cs, Vacate{Database: "app1"}.scope(), false) {
		t.Error("the login of a client is in the way")
	}
	d.detached = true
	if !v.mayBeConnected(cs, Vacate{Database: "app1"}.scope(), false) || v.mayBeConnected(cs, Vacate{Database: "app2"}.scope(), false) {
		t.Error("a login for nobody is in the way of its database alone")
	}
}

func TestVacancyLastsUntilItsLastRequestEnds(t *testing.T) {
	for _, m := range []Vacate{{Database: "App1"}, {Login: "Shop"}} {
		s, now := newState(Settings{}), time.Unix(1000, 0)
		key := backend.Key{User: "shop", Database: "app1"}
		check := func(when string, born time.Time, closes, blocks bool) {
			t.Helper()
			if got := s.vacancies.mustClose(&backend.Conn{Key: key, Born: born}, now); got != closes {
				t.Errorf("%v, %s: the connection is closed: %v", m.scope(), when, got)
			}
			if got := s.vacancies.blocksMinIdle(&key, now); got != blocks {
				t.Errorf("%v, %s: min_idle is blocked: %v", m.scope(), when, got)
			}
		}
		pass := func(d time.Duration) {
			now = now.Add(d)
			s.endVacancies(now)
			s.vacancies.expire(&s.conns, now)
		}
		first, second := make(chan struct{}), make(chan struct{})
		for _, m.Until = range []chan struct{}{first, second} {
			s.vacate(m, now)
		}
		pass(time.Hour)
		check("after an hour", now, true, true)
		close(first)
		pass(time.Millisecond)
		check("after one of two requests", now, true, true)

		dialed := now
		s.conns.dials = []*dial{{began: dialed}}
		close(second)
		pass(time.Millisecond)
		check("opened after the end", now, false, false)
		pass(time.Hour)
		check("dialed before the end", dialed, true, false)
		s.conns.dials = nil
		pass(time.Second)
		if len(s.vacancies.vacant)+len(s.vacancies.open) > 0 {
			t.Errorf("%v: left over: %+v", m.scope(), s.vacancies)
		}
	}
}

// An operator who has run RECONNECT keeps the whole period for a statement on the server.
func TestEndOfARequestDoesNotShortenAFixedVacancy(t *testing.T) {
	s, now, ended := newState(Settings{}), time.Unix(1000, 0), make(chan struct{})
	s.vacate(Vacate{Database: "app1"}, now)
	s.vacate(Vacate{Database: "app1", Until: ended}, now)
	close(ended)
	s.endVacancies(now)
	if now = now.Add(time.Second); !s.vacancies.mustClose(&backend.Conn{Key: backend.Key{Database: "app1"}, Born: now}, now) {
		t.Error("a connection stays open")
	}
}
