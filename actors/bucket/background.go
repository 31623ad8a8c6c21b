package bucket

import (
	"slices"
	"time"
)

// Background requests come from the node itself, for example to read stored code. Clients
// depend on them, so they are served first. But a reset destroys values that a connection's
// last client may still read, so background requests avoid connections that a client has used.

// backgroundWait is the minimum queue timeout of a background request, even if
// clients may not wait at all.
const backgroundWait = 10 * time.Second

// nextBackground returns the first background request that can be served, or nil.
func (c *chooser) nextBackground() *Request {
	for _, r := range c.queue.background {
		if !c.blockedBy(r).blocks() && (c.idleForBackground(r) != nil || c.mayLogIn && c.mayOpen(r)) {
			return r
		}
	}
	return nil
}

// idleForBackground returns the stack of idle connections from which to serve the background
// request r, or nil. Connections opened for any driver will do.
//
// It prefers a stack with a connection that no client has used since its reset. If the only
// candidate is one used connection and a slot is free, it returns nil, so that r opens a new
// connection.
func (s *state) idleForBackground(r *Request) (best *idleStack) {
	if !r.Background || !s.hasVerifiedLogin(r, s.now) {
		return nil
	}
	login, idle := r.Key.Login(), 0
	for _, stack := range s.conns.idle.byKey {
		if len(stack.conns) == 0 || stack.conns[0].Key.Login() != login {
			continue
		}
		if !stack.conns[stack.forBackground()].Session.HasClientState() {
			return stack
		}
		if idle += len(stack.conns); best == nil || len(stack.conns) > len(best.conns) {
			best = stack
		}
	}
	if idle == 1 && s.hasFreeSlotFor(r) {
		return nil
	}
	return best
}

// recallForBackground takes back the resting leases with r's login, so that idleForBackground can choose among them.
// Each routine check would otherwise open another connection, until the pool is full. A single resting lease stays
// with its client.
func (s *state) recallForBackground(r *Request, now time.Time) (out []effect) {
	login := r.Key.Login()
	leases := slices.DeleteFunc(s.conns.restingLeases(), func(l *Lease) bool { return l.Conn.Key.Login() != login })
	if len(leases) < 2 {
		return nil
	}
	for _, l := range leases {
		out = append(out, s.recall(l, now)...)
	}
	return out
}

// serveIfIdle grants r an idle connection, or refuses it. So r never waits, and never causes a login.
func (s *state) serveIfIdle(r *Request, now time.Time) (out []effect) {
	if s.idleForBackground(r) == nil {
		out = s.recallForBackground(r, now)
	}
	if s.idleForBackground(r) != nil {
		if granted, ok := s.serve(r, now, false); ok {
			return join(out, granted)
		}
	}
	return append(out, s.refuse(r, ErrNotNow)...)
}

func (s *state) hasFreeSlotFor(r *Request) bool {
	return s.conns.open < s.limit() && s.mayOpen(r) && !s.rateLimited()
}

// forBackground returns the index of the connection for a background request: the
// newest that no client has used since its reset. If there is none it picks the
// second newest, so that older ones can still expire.
func (s *idleStack) forBackground() int {
	for at, c := range slices.Backward(s.conns) {
		if !c.Session.HasClientState() {
			return at
		}
	}
	return max(len(s.conns)-2, 0)
}

// servedDuringPause reports whether r may be served although the bucket is paused. A background request
// may, while any client is pinned. The pause waits for pinned clients, and such a client may be waiting
// for that request. With Settings.BackgroundSlot, any client that has a connection counts like a pinned
// one. The test of a changed configuration may always, because a bucket is often paused for that change.
func (s *state) servedDuringPause(r *Request) bool {
	if !r.Background || !s.paused {
		return false
	}
	clientHasConnection := len(s.conns.leases) > s.conns.backgroundLeases
	return r.Dedicated || s.conns.countPinned() > 0 || s.backgroundSlots() > 0 && clientHasConnection
}

// waitingTest returns a dedicated background request that waits, which is the test of a changed configuration, or nil.
func (s *state) waitingTest() *Request {
	if i := slices.IndexFunc(s.queue.background, func(r *Request) bool { return r.Dedicated }); i >= 0 {
		return s.queue.background[i]
	}
	return nil
}
