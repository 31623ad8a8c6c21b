package bucket

import (
	"slices"
	"time"
)

// Background requests are the node's own. Clients depend on them, so they go first. But a reset
// destroys values that a connection's last client may still read, so they avoid that connection.

// backgroundWait is the least time that a background request may wait, even if clients may not.
const backgroundWait = 10 * time.Second

// nextBackground returns the first background request that can be served, or nil.
func (c *chooser) nextBackground() *Request {
	for _, r := range c.queue.background {
		if c.canServe(r) {
			return r
		}
	}
	return nil
}

// prefersLogin reports whether r should use a free slot, because it is a background request and
// could otherwise only take the connection that a client has used last. idle may be nil.
func (s *state) prefersLogin(r *Request, idle *idleStack) bool {
	if !r.Background || idle != nil && (len(idle.conns) > 1 || len(idle.conns) == 1 && idle.conns[0].Session.Owner == 0) {
		return false
	}
	return s.conns.open < s.limit() && s.mayOpen(r) && !s.rateLimited()
}

// forBackground returns the index of the latest connection that no client has used since its reset.
// Without one it returns the second latest, so that older ones can still expire.
func (s *idleStack) forBackground() int {
	for at, c := range slices.Backward(s.conns) {
		if c.Session.Owner == 0 {
			return at
		}
	}
	return max(len(s.conns)-2, 0)
}
