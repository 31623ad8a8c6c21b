package rig

import (
	"time"

	"sluice.internal/sluice.git/sandbox"
)

// The server assigns the lowest free session id.
const (
	firstSPID = 51
	lastSPID  = 1000
)

// KillSome kills the count sessions with the lowest ids, as KILL does. A count
// of 0 kills all.
func (s *Server) KillSome(count int) {
	if count == 0 {
		s.KillAll()
		return
	}
	for spid := firstSPID; spid <= lastSPID && count > 0; spid++ {
		if s.KillSession(spid) {
			count--
		}
	}
}

// GoAway kills all of the server's sessions, and makes it reset new connections.
func (s *Server) GoAway() {
	s.SetFault(sandbox.Fault{Kind: sandbox.RefuseConnect})
	s.KillAll()
}

// ComeBack reverses GoAway.
func (s *Server) ComeBack() { s.ClearFaults() }

// Slow adds latency in each direction between the server and its clients; 0 removes it.
func (s *Server) Slow(by time.Duration) { s.link.Set(slowLinkShape(by)) }

// slowRate is a slow link's bandwidth per connection and direction, in bytes per second.
const slowRate = 256 << 10

func slowLinkShape(by time.Duration) sandbox.Shape {
	if by == 0 {
		return sandbox.Shape{}
	}
	return sandbox.Shape{Delay: by, Jitter: by / 2, Rate: slowRate}
}
