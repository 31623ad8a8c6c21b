package bucket

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/backend"
)

// A session gets its previous connection if that is among the most recent, or if
// it needs values that it left in that connection.
func TestTakeOwn(t *testing.T) {
	key := backend.Key{User: "u", Transaction: true}
	const n = 3 * maxFitCandidates
	fill := func() *idleSet {
		set := newIdleSet()
		for i := range n {
			set.put(&backend.Conn{Key: key, IdleSince: time.Unix(int64(i), 0), Session: backend.Session{Owner: uint64(i + 1)}})
		}
		return &set
	}
	for _, tt := range []struct {
		name  string
		owner uint64
		own   bool
		want  uint64
	}{
		{"among the latest", n - 5, false, n - 5},
		{"long ago", 2, false, n},
		{"long ago, and needed", 2, true, 2},
		{"nobody's, and needed", n + 7, true, n},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := request(0, "u", "db", "p")
			r.Key, r.Session, r.Trusted, r.SameConn, r.Print = key, actor.ID(tt.owner), true, tt.own, 99
			if got := fill().takeFor(r).Session.Owner; got != tt.want {
				t.Errorf("got the connection of %d, want that of %d", got, tt.want)
			}
		})
	}
}

// A request gets the idle connection on which it waits for the fewest round trips.
func TestTakeBestFit(t *testing.T) {
	const me, mine, other, roundTrip = 1, 7, 8, 30 * time.Millisecond
	setupTime := setupTime(roundTrip)
	key, now := backend.Key{User: "u", Transaction: true}, time.Unix(100, 0)
	ranked := []struct {
		name         string
		owner, print uint64
		unread       bool
		idle         time.Duration
	}{
		{"its own, with a BEGIN running", me, other, true, setupTime / 9},
		{"set up for it, latest", 2, mine, true, 2 * setupTime},
		{"set up for it", 2, mine, true, 3 * setupTime},
		{"its own, with a reset running", me, mine, true, setupTime / 8},
		{"being set up for it, oldest", 2, mine, true, setupTime / 2},
		{"being set up for it", 2, mine, true, setupTime / 3},
		{"the same settings", 2, mine, false, 9 * setupTime},
		{"other settings", 2, other, false, 8 * setupTime},
		{"set up for others, oldest", 2, other, true, 4 * setupTime},
		{"being set up for others", 2, other, true, 0},
	}
	set, names := newIdleSet(), map[*backend.Conn]string{}
	for _, c := range ranked {
		conn := &backend.Conn{Key: key, IdleSince: now.Add(-c.idle), Session: backend.Session{Owner: c.owner, Print: c.print, Unread: c.unread, RoundTrip: roundTrip}}
		set.put(conn)
		names[conn] = c.name
	}
	r := request(0, "u", "db", "p")
	r.Key, r.Session, r.Trusted, r.Print, r.arrived = key, me, true, mine, now
	for _, want := range ranked {
		if got := names[set.takeFor(r)]; got != want.name {
			t.Fatalf("got %q, want %q", got, want.name)
		}
	}
}
