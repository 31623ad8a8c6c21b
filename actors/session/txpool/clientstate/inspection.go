package clientstate

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend/savedtables"
)

// An inspection asks the server whether an idle transaction has written or holds locks (package inspect).
// It can rule out only the obstacles that are Inspectable. So its result is used only if every request of the
// transaction, and the stored code that they ran, has been searched completely for other obstacles.

// scanLiteralsForState searches the request's literals and parameters, which dynamic SQL may have run as
// code. It sets MayHaveState if they mention session state, such as a savepoint. It also records MaySave.
func (c *Conclusion) scanLiteralsForState() {
	open := &c.state.server.Open
	open.MaySave = open.MaySave || c.Verdict.MaySave()
	if open.Reads.Full() && c.Verdict.Obstacle() != readonly.None && readonly.MentionsSessionState(c.Payload) {
		open.MayHaveState = true
	}
}

// recordUnwatched notes a request in which the open transaction may have begun at an unknown point. That applies to the
// request that began it, and without announcements to every request: under NOCOUNT, a procedure's COMMIT and
// BEGIN send no DONE token.
func (c *Conclusion) recordUnwatched(wasOpen bool) {
	if wasOpen && !c.Event.Unannounced {
		return
	}
	open := &c.state.server.Open
	open.Unwatched = true
	if c.state.PinnedBy(statement.TempTable) {
		open.UnwatchedTable = true
		// These can also separate the table's creation from the open transaction, and leave no hazard.
		open.BeganPinned = open.BeganPinned || c.probablyEnded() || c.Verdict.Changes().Has(statement.ImplicitTransactions)
	}
}

// recordTables adds the client's #tables to those of the transaction. It also records a drop, which the table's pin
// no longer shows after a request that may have ended the transaction.
func (s *State) recordTables() {
	open := &s.server.Open
	for _, p := range s.Pins() {
		open.CountsTempdb = open.CountsTempdb || p.Dropped()
		if p.Reason == statement.TempTable && !open.CountsTempdb && !slices.Contains(open.Tables, p.Name) {
			open.Tables = append(open.Tables, p.Name)
			open.CountsTempdb = len(open.Tables) > savedtables.MaxTables
		}
	}
}

// lastingTables returns the client's #tables, if it has had no others in the transaction. It returns none while only
// the server has an @@ERROR or a row count, because an attempt to release a writer would remove that value in vain.
func (s *State) lastingTables() []string {
	s.recordTables()
	open := &s.server.Open
	names, _ := s.TableNames()
	isGone := func(name string) bool { return !slices.Contains(names, name) }
	if open.CountsTempdb || slices.ContainsFunc(open.Tables, isGone) || s.lastValue() != idlepolicy.NoLastValue {
		return nil
	}
	return names
}

// offerInspection records in c whether an inspection could remove c.Obstacle, without regard to stored code. If
// something lasting prevents that, it becomes the obstacle. So the console never names an inspectable obstacle for
// a transaction that cannot be inspected.
func (s *State) offerInspection(c *idlepolicy.Client) {
	inspector, open := s.login.Policy.Inspector, &s.server.Open
	c.Inspection = idlepolicy.NoInspection
	c.InspectionOff = !inspector.Enabled()
	switch current := s.currentObstacle(); {
	case inspector == nil, !c.Obstacle.Inspectable():
	case current == readonly.Pinned:
		c.Obstacle = readonly.Pinned
	case !open.Reads.Full():
		c.Obstacle = readonly.NotAnalyzed
	case open.MayHaveState:
		c.Obstacle = readonly.MentionsState
	case current == readonly.None && s.inspectionResult().State != inspect.NotEmpty:
		c.Inspection = idlepolicy.InspectLater
	}
}

// applyInspection applies the state of the inspection to c. c.Obstacle must already cover the transaction's
// stored code. If the server has found the transaction empty, it returns SQL which confirms that the session
// still has the same transaction, and that its procedures are unchanged.
func (s *State) applyInspection(c *idlepolicy.Client) (confirmation string) {
	s.offerInspection(c)
	if c.Inspection == idlepolicy.NoInspection || !s.server.Open.Reads.Complete() {
		return ""
	}
	switch open, answer := &s.server.Open, s.inspectionResult(); {
	case open.MaySave, open.Unwatched && open.Reads.Hazards()&readonly.LeavesNamed != 0: // a release would lose the name
		s.keepTransaction(readonly.Nested)
		c.Obstacle = readonly.Nested
		c.Inspection = idlepolicy.NoInspection
	case open.Question == nil:
		c.Inspection = idlepolicy.InspectNow
	case answer.State == inspect.Empty:
		c.Obstacle = readonly.None
		return storedcode.Confirmation(append(open.Reads.CallConditions(), answer.Condition())...)
	}
	return ""
}

func (s *State) inspectionResult() (a inspect.Answer) {
	if q := s.server.Open.Question; q != nil {
		return q.Answer()
	}
	return a
}

// AwaitsInspection reports whether the inspector has been asked about the open transaction, and has not answered.
func (s *State) AwaitsInspection() bool {
	return s.server != nil && s.server.Open.Question != nil && s.inspectionResult().State == inspect.Pending
}

// foundEmpty reports whether an inspection has found the open transaction empty.
func (s *State) foundEmpty() bool { return s.inspectionResult().State == inspect.Empty }

// MayHideSavepoint reports whether the open transaction was found empty, but has run code that may have set a savepoint.
func (s *State) MayHideSavepoint() bool {
	return s.foundEmpty() && s.Reads().Hazards()&readonly.UnknownCode != 0
}

// Inspect starts an inspection of the open transaction (the step idlepolicy.Inspect). The client has no pin at this
// point, except for committed #tables. If it had none when the transaction began, it has dropped every #table that the
// transaction used. Rolling back that work changes nothing, so the inspection ignores tempdb. Otherwise, it can ignore
// only the work on other tables than the client's.
func (s *State) Inspect(by *inspect.Inspector, spid uint16, age time.Duration, wake func()) {
	open := &s.server.Open
	mayHaveCommittedTable := open.UnwatchedTable && open.Reads.Hazards()&(readonly.Unbalanced|readonly.UnknownCode) != 0
	if tables := s.lastingTables(); len(tables) > 0 {
		open.Question = by.AskBesideTables(spid, tables, age-s.idleSince, wake)
	} else {
		open.Question = by.Ask(spid, !open.BeganPinned && !mayHaveCommittedTable, age-s.idleSince, wake)
	}
	if open.Continued || open.Edited {
		open.Question.OmitFromBacklog()
	}
}

// EndInspection discards the inspection of the transaction, because the next request will invalidate its result.
func (s *State) EndInspection() {
	if s.server == nil {
		return
	}
	if s.inspectionResult().State == inspect.NotEmpty {
		s.server.Open.Edited = true
	}
	s.server.Open.WithdrawQuestion()
}
