package session

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/analysis/statement"
)

// serverWithSessions returns a Server with n sessions. One in 100 waits for a backend, and one in 1,000 is
// pinned.
func serverWithSessions(n int) *Server {
	var testRef Ref
	srv := &Server{Node: "n1"}
	b := &client.Bucket{ID: "b1"}
	now := time.Now()
	for i := range n {
		p := client.New(srv.clientHost(), nil, nil)
		p.Route(b)
		if i%100 == 0 {
			p.Usage.BeginWait(nil)
		}
		if i%1000 == 0 {
			p.Pins.Set([]statement.Pin{{Reason: statement.Cursor, Since: now.Add(-time.Duration(i) * time.Second)}}, nil)
		}
		part := srv.sessions.shard(actor.ID(i))
		if part.refs == nil {
			part.refs = map[actor.ID]member{}
		}
		part.refs[actor.ID(i)] = member{testRef, p}
	}
	return srv
}

// Find returns the first sessions in order, and keeps no more than requested.
func TestFind(t *testing.T) { inVirtualTime(t, testFind) }

func testFind(t *testing.T) {
	srv := serverWithSessions(5000)
	var top []ranked
	for _, c := range []struct {
		order Order
		all   int
		time  func(r ranked) time.Duration
	}{
		{ByAge, 5000, func(r ranked) time.Duration { return r.age }},
		{ByWait, 5000, func(r ranked) time.Duration { return r.time }},
		{ByPinned, 5, func(r ranked) time.Duration { return r.time }},
	} {
		found, all := srv.topSessions("", c.order, 7, nil)
		if all != c.all || len(found) != min(7, c.all) {
			t.Errorf("order %d: %d of %d", c.order, len(found), all)
		}
		if !slices.IsSortedFunc(found, func(a, b ranked) int { return int(c.time(b) - c.time(a)) }) {
			t.Errorf("order %d is none", c.order)
		}
		top = found
	}
	if top[0].time < 4000*time.Second {
		t.Errorf("pinned longest for %v", top[0].time)
	}
	if found, all := srv.topSessions("b2", ByAge, 7, nil); len(found) != 0 || all != 0 {
		t.Errorf("%d of another bucket", all)
	}
	if found, all := srv.topSessions("b1", ByAge, 0, nil); len(found) != 0 || all != 5000 {
		t.Errorf("none were asked for, %d of %d came", len(found), all)
	}
}

// BenchmarkFind searches 300,000 sessions.
func BenchmarkFind(b *testing.B) {
	srv := serverWithSessions(300_000)
	b.ReportAllocs()
	for b.Loop() {
		srv.topSessions("b1", ByWait, 200, nil)
	}
}
