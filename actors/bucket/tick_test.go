package bucket

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
)

func TestLoginResponsesArePrunedAfterEachChange(t *testing.T) {
	s, now := newState(Settings{Limit: 2}), time.Now()
	open, other := backend.Key{Database: "open"}, backend.Key{Database: "other"}
	expect := func(when string, key backend.Key, cached bool) {
		t.Helper()
		s.tick(now, nil)
		if got := s.logins.Answer(key) != nil; got != cached {
			t.Errorf("%s: cached is %v", when, got)
		}
	}
	conn := &backend.Conn{Key: open}
	s.conns.idle.put(conn)
	s.logins.StoreAnswer(open, &backend.Answer{})
	expect("with a connection", open, true)
	s.logins.StoreAnswer(other, &backend.Answer{})
	expect("stored without a connection", other, false)
	s.conns.idle.remove(conn)
	expect("after the connection has closed", open, false)

	s.logins.StoreAnswer(open, &backend.Answer{})
	s.logins.PruneAnswers(func(backend.Key, *backend.Answer) bool { return true }, func(backend.Key, *backend.Answer) bool { return false })
	inherited := s.logins
	s = newState(Settings{Limit: 2})
	s.logins = inherited
	expect("after a restart of the governor", open, false)
}
