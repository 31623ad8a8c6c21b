// Package availability decides when a node should leave its clients to other nodes. See DESIGN.md.
package availability

import (
	"slices"
	"time"
)

const (
	// isolationLease is how long a node is isolated after it asked the peer that confirmed it.
	isolationLease = 25 * time.Second
	// reachedHold is how long a node cannot be isolated after it has reached a server. It exceeds
	// isolationLease, so a peer is not isolated while another node's isolation rests on its answer.
	reachedHold = isolationLease + 5*time.Second
)

// standing records whether a node is isolated: it reaches no server, while a peer reaches one.
type standing struct {
	heldUntil     time.Time
	isolatedUntil time.Time
}

func (s *standing) isolated(now time.Time) bool { return now.Before(s.isolatedUntil) }

func (s *standing) held(now time.Time) bool { return now.Before(s.heldUntil) }

// reached records a server's response. A node must call it before it tells a peer of that response.
func (s *standing) reached(now time.Time) { *s = standing{heldUntil: now.Add(reachedHold)} }

// confirm records that a peer reached a server after the time asked, and that this node then did not.
func (s *standing) confirm(asked, now time.Time) {
	if !s.held(now) {
		s.isolatedUntil = asked.Add(isolationLease)
	}
}

// withdraw ends an isolation whose conditions no longer hold.
func (s *standing) withdraw() { s.isolatedUntil = time.Time{} }

// server is what a node knows about the server of one bucket.
type server struct {
	bucket    string
	paused    bool
	connected bool // the node has an established connection
	failing   bool // the last attempt to connect got no response
}

// suspects returns the buckets that the node fails to reach, or none if it has any connection. all
// means that there is no other bucket, except paused ones.
func suspects(servers []server) (failing []string, all bool) {
	all = true
	for _, s := range servers {
		switch {
		case s.connected:
			return nil, false
		case s.paused:
		case s.failing:
			failing = append(failing, s.bucket)
		default:
			all = false
		}
	}
	return failing, all && len(failing) > 0
}

// elsewhere says whether another node could serve this node's clients.
type elsewhere int32

const (
	nowhere  elsewhere = iota // there is no other node, or each has said that it is not ready
	possibly                  // a node has not answered
	surely                    // a node has said that it is ready
)

// judgePeers combines the names of the known peers with their answers, which are true for ready.
func judgePeers(known []string, answers map[string]bool) elsewhere {
	for _, ready := range answers {
		if ready {
			return surely
		}
	}
	if slices.ContainsFunc(known, func(name string) bool { _, answered := answers[name]; return !answered }) {
		return possibly
	}
	return nowhere
}
