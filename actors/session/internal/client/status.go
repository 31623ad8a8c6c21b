package client

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/report"
)

// Status returns the connection's state, from which package report derives all views.
func (c *Conn) Status(now time.Time) report.Status {
	age, h := now.Sub(c.acceptedAt), c.loadHandshake()
	s := report.Status{
		At: now, Age: age, Tenant: account{&c.Profile}.tenant(), Host: h.host, Process: h.process, Unread: c.Wire.writeBlockedFor(age),
		Unbuffered: c.Wire.lacksMemory(),
		Requests:   c.Wire.requests.Load(), BytesIn: c.Wire.stream.Taken(), BytesOut: c.Wire.bytesOut.Load(),
	}
	c.mu.Lock()
	s.Phase = c.phase
	s.Receiving = c.watch.Receiving
	s.PhaseFor = age - c.phaseStart
	s.InactiveSince = c.inactiveSince(age)
	s.Times = c.times
	s.Served = c.Wire.served
	s.Transaction, s.EmptyTransaction = c.tran.duration(age), c.tran.state() == EmptyTransaction
	s.TransactionWrote = c.tran.wrote()
	s.Usage, s.Pins = c.Usage.Read(age), c.Pins.Snapshot()
	s.Console, s.LeasesPerRequest = c.traits.Console, c.traits.LeasesPerRequest
	s.Closed = c.closed.Load()
	_, s.Terminated = c.service.(*rolledBackService)
	s.Parked = c.parking.parked
	s.Draining = c.drain.Active()
	s.UserAlias = c.loadHandshake().userAlias()
	s.Movable = c.isRecoverable() && !s.Draining
	s.Obstacle = c.obstacle
	if c.tran.state() == ReleasedTransaction {
		s.Transaction = 0
		s.EmptyTransaction = true
		s.ReleasedTransaction = true
	}
	c.mu.Unlock()
	if s.LeasesPerRequest && s.Usage.Attached { // a released transaction has begun again on this backend
		s.Transaction = min(s.Transaction, max(s.Usage.Backend.Held, 1))
	}
	s.IncompleteTransaction = c.Mark().StopsWrites()
	if service, ok := c.Service().(interface{ SPIDAlias() uint16 }); ok {
		s.SPIDAlias = service.SPIDAlias()
	}
	// A MARS branch starts only while the client's main request runs, so read the phase first.
	s.Branches = h.lane.Branches()
	s.UnservedBranches = h.lane.UnservedBranches()
	return s
}

// Info describes the session.
func (c *Conn) Info() report.Info {
	return c.Status(c.Now()).Info(c.owner.ID(), c.Address().String(), c.Service().Stage())
}
