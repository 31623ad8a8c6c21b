package census

import (
	"cmp"
	"slices"
	"time"
)

// State describes whether a server responds. It affects only availability: Admit
// enforces the limit in every state.
type State int32

// States of a server.
const (
	Responsive State = iota
	// Stalled means that the connections have long been waiting for a response. The server may
	// hang, or its queries may be slow.
	Stalled
	// Silent means that the server does not respond even to a close or to keep-alive probes.
	Silent
)

func (s *server) is(state State) bool { return State(s.state.Load()) == state }

// recordResponse records a response, which makes the server responsive.
func (s *server) recordResponse(at time.Time) {
	if at.After(s.respondedAt) {
		s.respondedAt = at
		s.state.Store(int32(Responsive))
	}
}

// Silent reports whether the connection's server is in the Silent state.
func (e *Entry) Silent() bool { return e != nil && e.server.is(Silent) }

// SetUnreachable records whether the server has left the connection's packets unacknowledged for the timeout of Review.
// That is the same evidence as an unanswered close, but the connection stays open in case the network recovers.
func (e *Entry) SetUnreachable(unreachable bool, now time.Time) {
	e.update(func() {
		if !unreachable {
			e.unreachableAt = time.Time{}
		} else if e.unreachableAt.IsZero() {
			e.unreachableAt = now
		}
	})
}

// ignoredFor reports whether the connection has been unreachable, or its close unanswered, for at least d.
func (e *Entry) ignoredFor(d time.Duration, now time.Time) bool {
	since := cmp.Or(e.unreachableAt, e.closeTimedOutAt)
	return !since.IsZero() && now.Sub(since) >= d
}

// Responsive reports whether the server at an address is responsive.
func (c *Census) Responsive(address string) bool {
	if !c.anyUnresponsive.Load() {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.server(address).is(Responsive)
}

// timestampTolerance is the margin of error in the operating system's timestamp of the last received data.
const timestampTolerance = 100 * time.Millisecond

// Review updates the state of every server, and returns the addresses of the servers that have just
// stopped responding. The caller sets stalled if requests are queued while the busy connections
// have long had no response. A response counts as missing after timeout.
func (c *Census) Review(stalled bool, timeout time.Duration, now time.Time) (stopped []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := range c.entries {
		if e.lastData == nil || e.closed() {
			continue
		}
		if ago := e.lastData(); ago >= 0 && now.Add(-ago).Sub(e.server.respondedAt) > timestampTolerance {
			e.server.recordResponse(now.Add(-ago))
			e.server.sessionRespondedAt = e.server.respondedAt
		}
	}
	troubled := false
	for address, s := range c.servers {
		was := State(s.state.Load())
		is := max(was, c.observedState(s, stalled, timeout, now))
		s.state.Store(int32(is))
		if was == Responsive && is != Responsive {
			c.lastUnresponsiveAt, stopped = now, append(stopped, address)
		}
		troubled = troubled || is != Responsive
	}
	c.anyUnresponsive.Store(troubled)
	return stopped
}

// observedState judges server s by its connections. The server is Silent if it ignored a PRELOGIN
// and the close that followed.
//
// A server at its limit cannot be tested with a new connection. If such a server has sent nothing
// for two timeouts, its existing connections decide: an unanswered close or an unreachable
// connection makes it Silent, and stalled requests make it Stalled.
func (c *Census) observedState(s *server, stalled bool, timeout time.Duration, now time.Time) (state State) {
	quiet := now.Sub(s.respondedAt) >= 2*timeout && c.connectionsAt(s) >= c.limit
	for e := range c.entries {
		switch {
		case e.server != s:
		case e.abandoned() && s.respondedAt.Before(e.admittedAt), quiet && e.ignoredFor(timeout, now):
			return Silent
		case quiet && e.loggedIn && stalled:
			state = Stalled
		}
	}
	return state
}

// Excused returns how many connections the bucket may leave out of its total, because they are
// stuck at an unresponsive or replaced server. The second result is how many of those are closed
// locally.
//
// Each responsive server in addresses is considered separately. A stuck connection is excused if it
// does not count toward that server's limit. Excused returns the largest of these counts.
func (c *Census) Excused(addresses []string) (all, closed int) {
	if !c.anyUnresponsive.Load() && !c.anyStuck.Load() && c.distinctCount.Load() == 0 {
		return 0, 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	listed := make([]*server, len(addresses))
	for i, address := range addresses {
		listed[i] = c.server(address)
	}
	var most exemption
	for _, s := range listed {
		most = most.orLarger(c.stuckExemption(s))
		if c.wantsScout {
			most = most.orLarger(c.scoutExemption(s))
		}
		if s.is(Responsive) {
			most = most.orLarger(c.exemptionOf(func(e *Entry) bool {
				replaced := slices.Contains(e.server.distinctFrom, s) && !slices.Contains(listed, e.server)
				return (replaced || !e.server.is(Responsive)) && !e.countsAt(s, s.name)
			}))
		}
	}
	return most.all, most.closed
}

// ForgetStates marks all servers as responsive. It replaces Review when detection is off.
func (c *Census) ForgetStates() {
	if !c.anyUnresponsive.Swap(false) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.servers {
		s.state.Store(int32(Responsive))
	}
}
