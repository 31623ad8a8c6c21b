package session

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/stall"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/sleep"
)

// Timeouts, parking and drains visit sessions periodically, so that an idle client costs
// neither a goroutine nor a timer.

// sweeper is a goroutine that runs a function periodically.
type sweeper struct {
	stop context.CancelFunc
	done sync.WaitGroup
}

// startSweeper starts a goroutine that calls sweep repeatedly, and stores its sweeper in slot. Each
// call of sweep returns the delay until the next call. If slot already holds a sweeper, startSweeper
// does nothing.
func startSweeper(slot *atomic.Pointer[sweeper], sweep func(now time.Time) time.Duration) {
	ctx, stop := context.WithCancel(context.Background())
	k := &sweeper{stop: stop}
	if !slot.CompareAndSwap(nil, k) {
		return
	}
	k.done.Go(func() {
		for sleep.For(ctx, sweep(time.Now())) {
		}
	})
}

func stopSweeper(slot *atomic.Pointer[sweeper]) {
	if k := slot.Swap(nil); k != nil {
		k.stop()
		k.done.Wait()
	}
}

// StartParking starts a sweep that parks each client that has been idle for the given time. A parked
// client has no goroutine. The sweep runs until StopParking or Close. StartParking does nothing on
// systems without a poller.
func (s *Server) StartParking(after time.Duration) {
	if !idle.Supported || s.parkingSweeper.Load() != nil {
		return
	}
	s.parker.SetDelay(max(after, 1))
	s.sessions.each(func(m member) { s.parker.Add(m.conn) })
	startSweeper(&s.parkingSweeper, func(now time.Time) time.Duration {
		s.parker.Sweep(now)
		return after / 2
	})
}

// StopParking undoes StartParking. Parked sessions stay parked.
func (s *Server) StopParking() {
	stopSweeper(&s.parkingSweeper)
	s.parker.SetDelay(0)
}

// KeepTime enforces the clients' Timeouts and the expiry of their credentials until Close. It also watches for stalls of
// the process.
func (s *Server) KeepTime() {
	startSweeper(&s.stallSweeper, func(now time.Time) time.Duration {
		s.stalls.Tick(now)
		return stall.Interval
	})
	var last *Routing
	startSweeper(&s.timeoutSweeper, func(now time.Time) time.Duration {
		s.identified.drainExpired(now)
		r := s.Routing.Load()
		if r.Timeouts != nil || last != nil && last.Timeouts != nil {
			reloaded := r != last && (last == nil || r.Generation == 0 || r.Generation != last.Generation)
			enforce := func(m member) {
				if reloaded {
					s.setTimeouts(m.conn)
				}
				m.conn.EnforceTimeouts(time.Now())
			}
			s.sessions.each(enforce)
			s.branches.each(enforce)
		}
		last = r
		return sweepInterval(r.ShortestTimeout)
	})
}

// StopTime undoes KeepTime.
func (s *Server) StopTime() {
	stopSweeper(&s.timeoutSweeper)
	stopSweeper(&s.stallSweeper)
	s.stalls.Stop()
}

// setTimeouts gives a routed client the timeouts of the current Routing.
func (s *Server) setTimeouts(c *client.Conn) {
	who := c.Client()
	if who.Bucket == "" {
		return
	}
	for r := (*Routing)(nil); r != s.Routing.Load(); { // repeat after a concurrent reload
		if r = s.Routing.Load(); r.Timeouts == nil {
			c.SetTimeouts(nil)
		} else {
			c.SetTimeouts(r.Timeouts(who))
		}
	}
}

const (
	maxSweepInterval = time.Second           // the longest interval between two sweeps
	minSweepInterval = 20 * time.Millisecond // the shortest interval between two sweeps
	sweepsPerTimeout = 20                    // sweeps within the shortest timeout, subject to the two limits above
)

// sweepInterval returns the sweep interval, given the shortest configured timeout (0 if there is
// none).
func sweepInterval(shortest time.Duration) time.Duration {
	if shortest == 0 {
		return maxSweepInterval
	}
	return min(max(shortest/sweepsPerTimeout, minSweepInterval), maxSweepInterval)
}

// minDrainBatch is the smallest batch of clients with session recovery that Drain disconnects.
const minDrainBatch = 20

// DrainBy sets the deadline of the drain. Call it before Drain.
func (s *Server) DrainBy(t time.Time) { s.drainBy.Store(&t) }

func (s *Server) drainDeadline() time.Time {
	if t := s.drainBy.Load(); t != nil {
		return *t
	}
	return time.Time{}
}

// Drain asks sessions to end once their clients are idle. Call it repeatedly.
//
// Clients with session recovery go first, in batches, so that they do not all reconnect to other nodes
// at once. Each call drains one batch: 2% of all sessions, and at least minDrainBatch. The call that
// reaches the last batch drains all other sessions too.
func (s *Server) Drain() {
	var all, movable []Ref
	s.sessions.each(func(m member) {
		all = append(all, m.ref)
		if m.conn.Status(m.conn.Now()).Movable {
			movable = append(movable, m.ref)
		}
	})
	if few := max(len(all)/50, minDrainBatch); len(movable) > few {
		all = movable[:few]
	}
	for _, r := range all {
		_ = r.Tell(drain{}) // a session with a full mailbox is ending anyway
	}
}

// DrainRecoverable drains up to limit clients whose drivers will recover their sessions, and returns
// their number. A client that gains session state before it is disconnected may stay until the deadline.
func (s *Server) DrainRecoverable(limit int, deadline time.Time) int {
	var batch []*client.Conn
	s.sessions.each(func(m member) {
		if len(batch) < limit && m.conn.WouldRecover() {
			batch = append(batch, m.conn)
		}
	})
	for _, c := range batch {
		c.Drain(refusal.Draining, deadline)
	}
	return len(batch)
}

// MoveIdleClients disconnects clients whose drivers will recover their sessions on another node
// without an error. Call it repeatedly: each call moves at most a tenth of the clients, or minDrainBatch.
func (s *Server) MoveIdleClients(cause refusal.Cause) {
	var all []*client.Conn
	s.sessions.each(func(m member) { all = append(all, m.conn) })
	left := max(len(all)/10, minDrainBatch)
	for _, c := range all {
		if c.Status(c.Now()).Movable && c.DrainIfUnnoticed(cause) {
			if left--; left == 0 {
				return
			}
		}
	}
}
