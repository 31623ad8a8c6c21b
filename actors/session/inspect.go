package session

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/report"
)

// Order is an order in which Find returns sessions.
type Order uint8

// Each order puts the most notable sessions first.
const (
	ByAge    Order = iota // oldest first
	ByWait                // sessions waiting for a backend, then for a server, then for the client; longest first
	ByPinned              // pinned sessions only, longest first
)

// Find returns the first n sessions of a bucket that satisfy a predicate, in the given order, and their total
// number. Bucket "" means all buckets, and a nil predicate matches all sessions. ByPinned counts only pinned
// sessions. Find visits every session but keeps at most n.
//
// If only one of a session's concurrent MARS requests (a branch) matches, the Info describes that branch, as with Look.
func (s *Server) Find(bucket string, order Order, n int, match func(Info) bool) (found []Info, all int) {
	top, all := s.topSessions(bucket, order, n, match)
	found = make([]Info, len(top))
	for i, r := range top {
		found[i] = r.conn.Info()
		found[i].ID = r.ref.ID()
	}
	return found, all
}

// matchingBranches returns one matching MARS branch (a concurrent request) for
// each session that has one.
func (s *Server) matchingBranches(match func(Info) bool) map[actor.ID]*client.Conn {
	if match == nil {
		return nil
	}
	found := map[actor.ID]*client.Conn{}
	s.branches.each(func(m member) {
		if i, ok := s.Look(m.ref.ID()); ok && match(i) {
			found[i.ID] = m.conn
		}
	})
	return found
}

func (s *Server) topSessions(bucket string, order Order, n int, match func(Info) bool) (top []ranked, all int) {
	now, branches := time.Now(), s.matchingBranches(match)
	s.sessions.each(func(m member) {
		r, ok := rank(m.conn.Status(now), order, bucket)
		if !ok {
			return
		}
		if match != nil && !match(m.conn.Info()) {
			if m.conn, ok = branches[m.ref.ID()]; !ok {
				return
			}
		}
		all++
		r.member = m
		if len(top) == n && (n == 0 || !r.before(top[n-1])) {
			return
		}
		at, _ := slices.BinarySearchFunc(top, r, func(a, b ranked) int {
			if a.before(b) {
				return -1
			}
			return 1
		})
		top = slices.Insert(top[:min(len(top), n-1)], at, r)
	})
	return top, all
}

// ranked is a session with its sort keys.
type ranked struct {
	member
	group int // primary sort key; lower values come first
	time  time.Duration
	age   time.Duration
}

func (r ranked) before(o ranked) bool {
	c := cmp.Or(cmp.Compare(r.group, o.group), cmp.Compare(o.time, r.time), cmp.Compare(o.age, r.age), cmp.Compare(r.ref.ID(), o.ref.ID()))
	return c < 0
}

// rank returns the session's sort keys. ok is false if the listing excludes it.
func rank(s report.Status, order Order, bucket string) (r ranked, ok bool) {
	r.age = s.Age
	pinnedFor, pinned := s.PinnedFor()
	switch order {
	case ByWait:
		wait := s.Wait()
		switch r.time = wait.Time; wait.For {
		case WaitBackend, WaitResume:
		case WaitClient, WaitNothing:
			r.group = 2
		default:
			r.group = 1
		}
	case ByPinned:
		r.time = pinnedFor
	}
	return r, (bucket == "" || s.Tenant.Bucket == bucket) && (order != ByPinned || pinned)
}

// States returns the values of Standing.State. "login" lasts until the login is answered, "waiting" is
// a request without a backend, "busy" is a request that the server is running, and "closing" is a
// session that is disconnecting.
func States() []string {
	return []string{"login", "idle", "idle_in_transaction", "waiting", "busy", "closing"}
}

// Census calls f with every session, except console sessions. It briefly locks each.
func (s *Server) Census(f func(Standing)) {
	s.sessions.each(func(m member) {
		if standing, ok := m.conn.Status(m.conn.Now()).Standing(); ok {
			f(standing)
		}
	})
}

// Work calls f with every client that has a backend or a request.
func (s *Server) Work(f func(Doing)) {
	visit := func(m member) {
		m.conn.Usage.Flush() // so that Metrics.Statements is complete afterwards
		if d, ok := m.doing(); ok {
			f(d)
		}
	}
	s.sessions.each(visit)
	s.branches.each(visit)
}

// DoingOf describes one session or MARS branch as Work does. The result is zero if it has neither a backend nor a request.
func (s *Server) DoingOf(id actor.ID) (d Doing) {
	if m, ok := s.sessionOrBranch(id); ok {
		d, _ = m.doing()
	}
	return d
}

func (m member) doing() (d Doing, ok bool) {
	d, ok = m.conn.Status(m.conn.Now()).Doing()
	d.IgnoresErrors = ok && m.conn.IgnoresErrors()
	return d, ok
}

// Lost is a session that outlives its client's socket.
type Lost struct {
	ID     actor.ID
	Bucket string
	// Holds means that the session has a connection to a server, or is opening one.
	Holds bool
}

// Lost returns the sessions whose client's socket has been closed for at least the given time.
// Only sessions that wait for a server should be among them.
func (s *Server) Lost(after time.Duration) (lost []Lost) {
	now := time.Now()
	s.sessions.each(func(m member) {
		if st := m.conn.Status(now); st.Closed && st.PhaseFor >= after {
			lost = append(lost, Lost{ID: m.ref.ID(), Bucket: st.Tenant.Bucket, Holds: st.Usage.Attached})
		}
	})
	return lost
}

// Discard stops a Lost session. The session must not hold a backend.
func (s *Server) Discard(id actor.ID) {
	if m, ok := s.sessions.get(id); ok {
		m.ref.Stop(errors.New("session: the client disconnected long ago"))
	}
}
