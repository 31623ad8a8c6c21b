package bucket

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

func refusedWith(numbers ...int32) *backend.LoginError {
	e := &backend.LoginError{}
	for _, n := range numbers {
		e.Errors = append(e.Errors, &tds.ServerError{Number: n, State: 1, Class: 14, Text: "no"})
	}
	return e
}

// A cached password applies only to the exact login that the server accepted it for.
func TestPasswordIsBoundToItsLogin(t *testing.T) {
	base := backend.Key{User: "app", Database: "tenant1"}
	for name, other := range map[string]backend.Key{
		"database":    {User: "app", Database: "tenant2"},
		"no database": {User: "app"},
		"read-only":   {User: "app", Database: "tenant1", TypeFlags: 0x20},
		"application": {User: "app", Database: "tenant1", AppName: "other"}, // a logon trigger may check the application name
		"host":        {User: "app", Database: "tenant1", HostName: "other"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newState(Settings{Limit: 5, MaxParallelLogins: 8, ReverifyAfter: time.Hour})
			// Each of the two logins has an idle connection and its own password.
			for i, l := range []logins.ID{{Key: base, Digest: Digest{1}}, {Key: other, Digest: Digest{2}}} {
				s.conns.open++
				s.conns.idle.put(newConn(l.Key, epoch))
				s.logins.Accepted(l, epoch)
				if r := (&Request{Session: 1, Key: l.Key, Digest: l.Digest}); !s.hasIdleFor(r, epoch) {
					t.Fatalf("login %d has no use of its connection", i+1)
				}
			}
			if r := (&Request{Session: 2, Key: other, Digest: Digest{1}}); s.hasIdleFor(r, epoch) || s.replyFromCache(r, epoch) != nil {
				t.Error("the password of one login opens another")
			}
		})
	}
}

// min_idle connections copy the login's application name, options and features
// only from clients of the configured database.
func TestMinIdleStaysInItsDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		warm := request(0, "ann", "db", "p")
		r := newRig(t, Settings{Limit: 4, MinIdle: 1}, QueueSettings{}, func(c *Config) {
			c.Warm = &Warm{Login: warm.Login, Key: warm.Key, Digest: warm.Digest, Guess: true}
		})
		for _, tt := range []struct {
			database string
			guess    bool
		}{{"other", true}, {"DB", false}} {
			s := r.session(16)
			s.askIn(tt.database, "ann", "p")
			if g := s.wait(); g.Err != nil {
				t.Fatal(g.Err)
			}
			r.info()
			if got := r.governor.cfg.Warm; got.Guess != tt.guess {
				t.Errorf("after a client of database %s: %+v", tt.database, got.Key)
			}
		}
		r.end()
	})
}

// While no connection can be opened, as when a KDC is down, a connected client waits for
// a busy connection of its pool. If its pool has none, it gets the credential's error.
func TestRequestsOutliveAnUnavailableCredential(t *testing.T) {
	s := newState(Settings{Limit: 5, MaxParallelLogins: 8})
	unavailable := &credential.Error{Kind: credential.Unavailable, Text: "no KDC"}
	ask := func(id actor.ID, user string) *dial {
		r := request(id, user, "db", "p")
		r.Trusted, r.deadline = true, epoch.Add(time.Hour)
		return only[doDial](t, s.acquire(r, epoch)).dial
	}
	first := ask(1, "ann")
	busy := only[doGrant](t, s.handleDialResult(first, newConn(first.req.Key, epoch), nil, epoch)).lease

	if got := only[doRefuse](t, s.handleDialResult(ask(2, "bob"), nil, unavailable, epoch)); !errors.Is(got.err, unavailable) {
		t.Errorf("a request without an open connection got %v", got.err)
	}
	second := ask(3, "ann")
	s.handleDialResult(second, nil, unavailable, epoch)
	if s.queue.waiting != 1 || len(s.conns.dials) != 0 {
		t.Fatalf("%d requests wait and %d logins run, want 1 and 0", s.queue.waiting, len(s.conns.dials))
	}
	later := epoch.Add(time.Second)
	s.handleDialResult(only[doDial](t, s.tick(later, nil)).dial, nil, unavailable, later)
	if got := only[doGrant](t, s.release(1, busy.ID, Unused, later)); got.req != second.req {
		t.Errorf("session %v got the connection", got.req.Session)
	}
}

// only returns the effect of type E, of which there must be exactly one.
func only[E effect](t *testing.T, effects []effect) E {
	t.Helper()
	var found []E
	for _, e := range effects {
		if e, ok := e.(E); ok {
			found = append(found, e)
		}
	}
	if len(found) != 1 {
		t.Fatalf("want one %T in %#v", *new(E), effects)
	}
	return found[0]
}
