package bucket

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
)

// sharedLogin returns a client's login in transaction pooling.
func sharedLogin(user, password string) *Request {
	r := request(1, user, "db", password)
	r.Key.Transaction = true
	r.AnswerOnly = true
	return r
}

// accepted returns a connection that the server has just opened for r.
func accepted(s *state, r *Request) *backend.Conn {
	c := newConn(r.Key, s.now)
	c.Answer = &backend.Answer{Database: r.Key.Database, Shareable: true}
	s.recordOpened(c, r.loginID(), s.now)
	return c
}

func TestReconnectNeedsNoConnectionOfItsOwn(t *testing.T) {
	t.Parallel()
	ann := sharedLogin("ann", "p")
	for name, end := range map[string]func(*state){
		"reverify_after":      func(s *state) { s.now = s.now.Add(time.Minute) },
		"RECONNECT":           func(s *state) { s.vacate(Vacate{}, s.now) },
		"ALTER LOGIN":         func(s *state) { s.vacate(Vacate{Login: "ann"}, s.now) },
		"DROP DATABASE":       func(s *state) { s.vacate(Vacate{Database: "db"}, s.now) },
		"a refused call":      func(s *state) { s.recordLoginRefusal(ann, refusedWith(18470)) },
		"the last connection": func(s *state) { s.conns.idle.takeOldest() },
		"a server upgrade": func(s *state) {
			s.conns.idle.takeOldest()
			c := accepted(s, sharedLogin("bob", "p"))
			c.Answer.Ack.ProgVersion[0]++
			s.conns.idle.put(c)
		},
	} {
		s := newState(Settings{Limit: 1, ReverifyAfter: time.Minute})
		s.now = epoch
		accepted(s, ann)
		s.conns.idle.put(accepted(s, sharedLogin("bob", "p")))
		s.tick(epoch.Add(time.Second), nil)
		if s.cachedLoginResponse(ann, s.now) == nil || s.cachedLoginResponse(sharedLogin("ann", "wrong"), s.now) != nil {
			t.Fatal("the cache must answer the verified password, and no other")
		}
		end(s)
		s.tick(s.now, nil)
		if s.cachedLoginResponse(ann, s.now) != nil {
			t.Errorf("the login is still answered after %s", name)
		}
		s.tick(s.now, nil)
		if s.logins.Answer(ann.Key) != nil {
			t.Errorf("the response still takes memory after %s", name)
		}
	}
}

func TestSharingIsTestedForEachPassword(t *testing.T) {
	t.Parallel()
	s := newState(Settings{Limit: 1, ReverifyAfter: time.Minute})
	s.now = epoch
	accepted(s, sharedLogin("ann", "p"))
	for _, tt := range []struct {
		password         string
		connected, skips bool
	}{{"p", true, true}, {"p", false, false}, {"other", true, false}} {
		r := sharedLogin("ann", tt.password)
		r.Trusted = tt.connected
		if skips := s.cachedSharingResult(r) != nil; skips != tt.skips {
			t.Errorf("%+v: skips is %t", tt, skips)
		}
	}
}
