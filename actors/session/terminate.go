package session

import (
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/internal/refusal"
)

// Terminate ends a session for an operator, and reports whether there is one with that id. Unlike
// Kill, it first sends the reason to a client that would lose work.
func (s *Server) Terminate(id actor.ID) bool {
	if m, ok := s.sessions.get(id); ok && m.conn.Terminate(refusal.Killed) {
		return true
	}
	return s.Kill(id, refusal.Killed)
}

// TerminateInactive ends a session that has a backend, but only if its Info.InactiveSince is still since. It reports
// whether it has.
func (s *Server) TerminateInactive(id actor.ID, since int64, cause refusal.Cause) bool {
	m, ok := s.sessions.get(id)
	return ok && m.conn.TerminateInactive(since, cause)
}

// TerminateAll terminates every session that matches, or that has a matching MARS branch. It returns
// the number of sessions. It terminates each session as soon as it matches, because a match by server
// connection is soon outdated: the connection may pass to another client.
func (s *Server) TerminateAll(match func(Info) bool) (n int) {
	branches := s.matchingBranches(match)
	s.sessions.each(func(m member) {
		if _, ok := branches[m.ref.ID()]; (ok || match(m.conn.Info())) && s.Terminate(m.ref.ID()) {
			n++
		}
	})
	return n
}

// refuseWaiting gives a fatal error to a request that is queued or set aside, and reports whether the client has one.
func refuseWaiting(m member, cause refusal.Cause) bool {
	pool, ok := m.conn.Service().(*txpool.Client)
	if !ok {
		return false
	}
	why := m.conn.Error(cause, nil, "")
	why.Fatal = true
	return pool.StopWaiting(why)
}

// awaitClosed waits briefly until the clients of refuseWaiting have their errors.
func awaitClosed(refused []member) {
	const longest, poll = time.Second, time.Millisecond
	deadline := time.Now().Add(longest)
	for _, m := range refused {
		for !m.conn.Closed() && time.Now().Before(deadline) {
			time.Sleep(poll)
		}
	}
}
