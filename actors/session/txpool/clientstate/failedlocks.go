package clientstate

import (
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

// A locking read that has failed or timed out may leave locks, so its idle transaction is not released. But its client does
// not rely on those locks, and some libraries try again without a rollback. So a later request may still be set aside. For
// that, the transaction has a second record of its reads, which omits the failed ones.

// recordBesideFailedLocks updates Transaction.BesideFailedLocks. o is the request's obstacle, which is not recorded yet.
func (c *Conclusion) recordBesideFailedLocks(o readonly.Obstacle) {
	s, open := c.state, &c.state.server.Open
	switch failedLock := c.FailedRead && !o.BeyondLocks(); {
	case failedLock && open.BesideFailedLocks == nil && s.obstacle == readonly.None:
		open.BesideFailedLocks = open.Reads.Clone()
	case failedLock, open.BesideFailedLocks == nil:
	case o == readonly.None:
		s.calls.code.RecordReads(open.BesideFailedLocks, c.Verdict, c.Response.Error)
	default:
		open.BesideFailedLocks = nil
	}
}

// SurvivesRollback reports whether the client would lose nothing if its open transaction began again on another backend.
// That is the rule for a backend that has failed, except that failed locking reads do not count, and that a check of
// stored code may confirm procedures. pending means that a lookup, which may last beyond the deadline, can change the answer.
func SurvivesRollback(s *State, age time.Duration, deadline time.Time) (survives, pending bool) {
	if open := &s.server.Open; open.BesideFailedLocks != nil && !s.obstacle.BeyondLocks() {
		obstacle, reads := s.obstacle, open.Reads
		defer func() { s.obstacle, open.Reads = obstacle, reads }()
		s.obstacle, open.Reads = readonly.None, *open.BesideFailedLocks
	}
	if s.mayHaveCalledReader() { // unless a procedure has written, which is tested below, that is the doubt after a read
		s.doubt &^= probablyOpen
		defer func() { s.doubt |= probablyOpen }()
	}
	c := s.Idle(age)
	onlyRead := c.Obstacle == readonly.None // without the help of an inspection
	s.CheckCode(&c)
	if onlyRead && c.Obstacle == readonly.None && !c.SurvivesLoss && !s.PinnedBeyondTransaction() {
		return s.Reads().ConfirmCalls(deadline)
	}
	return c.SurvivesLoss, !c.SurvivesLoss && (c.Obstacle == readonly.CodeNotYetRead || c.Obstacle == readonly.None && c.AwaitsLookup)
}

// StillOpen reports whether a transaction that passes SurvivesRollback is certainly open. Its requests have only read, and
// none has failed since it was last certain. So they cannot have ended a transaction that was open before them.
func StillOpen(s *State) bool {
	return s.machine.Open() && (!s.InDoubt() || s.server.Open.PrecedesDoubt && s.doubt&mayHaveRolledBack == 0)
}
