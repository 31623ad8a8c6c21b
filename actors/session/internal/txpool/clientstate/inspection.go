package clientstate

import (
	"sluice.internal/sluice.git/actors/session/internal/txpool/idlepolicy"
	"sluice.internal/sluice.git/internal/pooling/inspect"
	"sluice.internal/sluice.git/internal/pooling/readonly"
	"sluice.internal/sluice.git/internal/pooling/storedcode"
)

// An inspection asks the server whether an idle transaction has written or holds locks (package inspect).
// It can rule out only the obstacles that are Inspectable. So its result is used only if every request of the
// transaction, and the stored code that they ran, has been searched completely for other obstacles.

// scanLiteralsForState searches the request's literals and parameters, which dynamic SQL may have run as
// code. It sets MayHaveState if they mention session state, such as a savepoint.
func (c *Conclusion) scanLiteralsForState() {
	open := &c.state.server.Open
	if open.Reads.Full() && c.Verdict.Obstacle() != readonly.None && readonly.MentionsSessionState(c.Payload) {
		open.MayHaveState = true
	}
}

// inspection returns whether an inspection could remove the obstacle o, without regard to stored code.
func (s *State) inspection(o readonly.Obstacle) idlepolicy.Inspection {
	open := &s.server.Open
	if !o.Inspectable() || !open.Reads.Full() || open.MayHaveState || s.currentObstacle() != readonly.None || s.inspectionResult().State == inspect.NotEmpty {
		return idlepolicy.NoInspection
	}
	return idlepolicy.InspectLater
}

// applyInspection applies the state of the inspection to c. c.Obstacle must already cover the transaction's
// stored code. If the server has found the transaction empty, it returns SQL which confirms that the session
// still has the same transaction.
func (s *State) applyInspection(c *idlepolicy.Client) (confirmation string) {
	c.Inspection = s.inspection(c.Obstacle)
	if c.Inspection == idlepolicy.NoInspection || !s.server.Open.Reads.Complete() {
		return ""
	}
	switch answer := s.inspectionResult(); {
	case s.server.Open.Question == nil:
		c.Inspection = idlepolicy.InspectNow
	case answer.State == inspect.Empty:
		c.Obstacle = readonly.None
		return storedcode.Confirmation(answer.Condition())
	}
	return ""
}

func (s *State) inspectionResult() (a inspect.Answer) {
	if q := s.server.Open.Question; q != nil {
		return q.Answer()
	}
	return a
}

// FoundEmpty reports whether an inspection has found the open transaction empty.
func (s *State) FoundEmpty() bool { return s.inspectionResult().State == inspect.Empty }

// Inspect starts an inspection of the open transaction (the step idlepolicy.Inspect). The client has no pin at this
// point. If it also had none when the transaction began, it has dropped every #table that the transaction
// used. Rolling back that work changes nothing, so the inspection ignores tempdb.
func (s *State) Inspect(by *inspect.Inspector, spid uint16, wake func()) {
	s.server.Open.Question = by.Ask(spid, !s.server.Open.BeganPinned, wake)
}

// EndInspection discards the inspection of the transaction, because the next request will invalidate its result.
func (s *State) EndInspection() {
	if s.server != nil {
		s.server.Open.WithdrawQuestion()
	}
}
