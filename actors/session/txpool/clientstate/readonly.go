package clientstate

import (
	"cmp"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// A transaction that has only read is equivalent to an empty one, so it needs no backend. That requires every
// request in the server's transaction to be a known read. The first request that is not leaves an "obstacle":
// a reason to keep the backend. The obstacle lasts until no transaction is open, unless an inspection rules
// it out (inspection.go).

// RecordTransaction records what the request has done in the open transaction, if there is one. Call it
// after Decide. wasOpen means that the server had a transaction before the request, and before holds
// the settings with which the request started.
func (c *Conclusion) RecordTransaction(wasOpen bool, before *statement.Settings) {
	s := c.state
	if !c.Open() {
		s.ForgetTransaction()
		return
	}
	c.recordNesting()
	c.recordAccess()
	c.recordEdit()
	s.recordTables()
	reads := &s.server.Open.Reads
	recordedAll := s.obstacle == readonly.None || reads.Full()
	o := c.obstacle(wasOpen, before)
	c.recordBesideFailedLocks(o)
	s.keepTransaction(o)
	if s.obstacle == readonly.None || s.obstacle.Inspectable() && recordedAll && c.Verdict.FullFootprint() {
		s.calls.code.RecordReads(reads, c.Verdict, c.Response.Error)
		c.scanLiteralsForState()
		c.recordUnwatched(wasOpen)
	} else {
		*reads = storedcode.Reads{}
	}
}

// recordAccess records what HasOnlyRead needs. The obstacle does not suffice, because a lock hint hides later writes.
func (c *Conclusion) recordAccess() {
	open := &c.state.server.Open
	footprint, _ := c.Verdict.Footprint()
	open.BeyondReads = open.BeyondReads || !c.Analyzed || c.Unparsed || !c.Verdict.ReadsOrLocks()
	open.HasCalls = open.HasCalls || footprint.Has(readonly.Calls)
}

// recordEdit notes a request that has evidently written or locked rows. The rows of a #table are no evidence, because
// an inspection may ignore them.
func (c *Conclusion) recordEdit() {
	if c.Response.Rows > 0 && !c.Response.Failed && EditsDirectly(c.Verdict) && !c.state.PinnedBy(statement.TempTable) {
		c.state.server.Open.Edited = true
	}
}

// EditsDirectly reports whether a request's own SQL writes or locks rows. It is false for a request that calls other
// code, whose verdict includes statements that may not be reached.
func EditsDirectly(v *statement.Verdict) bool {
	if o := v.Obstacle(); o != readonly.Writes && o != readonly.LockHint {
		return false
	}
	footprint, _ := v.Footprint()
	return !footprint.Has(readonly.Calls) && v.Effects&statement.Unseen == 0
}

// HasOnlyRead reports whether the open transaction is known to have only read and taken locks.
func (s *State) HasOnlyRead() bool {
	open := &s.server.Open
	if open.BeyondReads || !open.HasCalls {
		return !open.BeyondReads
	}
	inCode, _ := s.calls.code.CheckReads(&open.Reads)
	return s.obstacle == readonly.None && inCode == readonly.None
}

func (c *Conclusion) obstacle(wasOpen bool, before *statement.Settings) readonly.Obstacle {
	s := c.state
	switch {
	case s.raised.Has(statement.Transaction):
		return readonly.Disabled
	case !s.login.ReleasesTransactions(), c.Event.Unannounced && s.login.Format.Version.AtLeast(tds.V72):
		return readonly.Server
	case !wasOpen && c.Effects&statement.Implicit == 0:
		return readonly.NotDeferred
	case c.Type == tds.PacketTransMgr, c.mayBeAnotherTransaction(wasOpen):
		return readonly.Nested
	case !c.Analyzed || c.Unparsed || c.Reset && c.KeepsTransaction:
		return readonly.OtherStatement
	}
	o := c.Verdict.Obstacle()
	if o == readonly.CodeNotYetRead {
		o = readonly.None
	}
	if s.doubt&noCount != 0 {
		o = o.Or(readonly.Failed)
	}
	if !readsKeepNoLocks(before) || !readsKeepNoLocks(&s.session.Settings) {
		o = o.Or(readonly.Isolation)
	}
	return o
}

// mayBeAnotherTransaction reports whether the open transaction may not be the one that was deferred, or that
// began implicitly with the first request. Without announcements, any BEGIN or COMMIT that ran may have
// replaced or nested it.
func (c *Conclusion) mayBeAnotherTransaction(wasOpen bool) bool {
	t := &c.Response.Transaction
	if wasOpen && !c.Event.Unannounced {
		return t.Changed && !c.Reset
	}
	return t.Ended || wasOpen && t.Nesting.Begun() > 0
}

// readsKeepNoLocks reports whether a read keeps no lock or snapshot at the isolation level of s.
func readsKeepNoLocks(s *statement.Settings) bool {
	return !s.Unknown().Has(statement.Isolation) && s.Level() <= statement.ReadCommitted
}

// keepTransaction makes the open transaction keep its backend until it ends, unless o is None.
func (s *State) keepTransaction(o readonly.Obstacle) { s.obstacle = s.obstacle.Or(o) }

// keepForSilencedPins prevents the release of a transaction that has state whose pin is silenced. Such
// state may be discarded only between transactions. A use of @@SPID leaves no state in the session.
func (s *State) keepForSilencedPins(open bool) {
	withState := s.Silenced() &^ statement.SetOf(statement.SPID)
	if open && slices.ContainsFunc(s.Pins(), func(p statement.Pin) bool { return withState.Has(p.Reason) }) {
		s.keepTransaction(readonly.SilencedState)
	}
}

// Reads returns the stored code that the open transaction may have run.
func (s *State) Reads() *storedcode.Reads { return &s.server.Open.Reads }

// ForgetTransaction discards the record of a transaction that has ended.
func (s *State) ForgetTransaction() {
	s.obstacle = readonly.None
	s.doubt = 0
	s.server.Open.WithdrawQuestion()
	s.server.Open = serversession.Transaction{BeganPinned: s.hasLastingPin() || s.PinnedBy(statement.TempTable)}
	if s.server.Open.BeganPinned {
		s.server.Open.CountsTempdb = slices.ContainsFunc(s.Pins(), func(p statement.Pin) bool { return p.Reason != statement.TempTable && isLasting(p) })
		s.recordTables()
	}
}

// SessionObstacle returns why the open transaction must keep its backend, apart from its stored code.
func (s *State) SessionObstacle() readonly.Obstacle {
	o := cmp.Or(s.obstacle, s.currentObstacle())
	if o == readonly.None && s.lastValue() != idlepolicy.NoLastValue {
		return readonly.UnrestorableValue
	}
	return o
}

// currentObstacle returns an obstacle that can end before the transaction does.
func (s *State) currentObstacle() readonly.Obstacle {
	switch {
	case s.calls.anyUnread():
		return readonly.CodeNotYetRead
	case s.hasLastingPin(), s.parseFailed, !s.session.Settings.Executes():
		return readonly.Pinned
	case (s.Aborted() || s.MayBeAborted()) && s.OwedBegin() == nil: // the transaction can be begun again, whether or not it is open
	case s.doubt != 0 && s.lastValue() == idlepolicy.ExpectedLastValue:
		return readonly.UnrestorableValue
	case s.doubt != 0:
		return readonly.Failed
	}
	return readonly.None
}

func (s *State) lastValue() idlepolicy.LastValue {
	switch {
	case !s.values.AtRisk(&s.server.Values):
		return idlepolicy.NoLastValue
	case s.values.NeedsServer():
		return idlepolicy.ExpectedLastValue
	}
	return idlepolicy.UnsavedLastValue
}

// hasLastingPin reports whether the client has a pin that the end of its transaction would not remove.
// Pins for unknown options and context values do not count, because those are read back when the transaction ends.
func (s *State) hasLastingPin() bool {
	yielded := s.tablesHaveYielded()
	return slices.ContainsFunc(s.Pins(), func(p statement.Pin) bool { return isLasting(p) && (!yielded || p.Reason != statement.TempTable) })
}

// staysPinned reports whether the client has a lasting pin that no probe or save could remove either.
func (s *State) staysPinned() bool {
	return !s.tablesAreSavable() && slices.ContainsFunc(s.Pins(), func(p statement.Pin) bool { return isLasting(p) && !p.MayHaveEnded() })
}

func isLasting(p statement.Pin) bool {
	droppedTable := p.Reason == statement.TempTable && p.Dropped()
	return p.Reason != statement.Transaction && p.Reason != statement.SetOption && !p.OfContext() && !droppedTable
}

// CheckCode updates c, the result of Idle, with any obstacle in the stored code that the transaction may have
// run. It returns SQL from storedcode.Confirmation, or "". The server must run that SQL to confirm a release.
func (s *State) CheckCode(c *idlepolicy.Client) (condition string) {
	if c.Call == idlepolicy.UncheckedCall && s.HasOnlyRead() {
		c.Call = idlepolicy.ReadingCall
		s.readPauses.FoundRead()
		s.leaveDoubtToRelease(c)
	}
	if c.Obstacle != readonly.None && c.Inspection == idlepolicy.NoInspection {
		return ""
	}
	reads := &s.server.Open.Reads
	inCode, condition := s.calls.code.CheckReads(reads)
	if inCode.Final() && s.obstacle.Inspectable() { // so that the console does not show the weaker obstacle again
		s.keepTransaction(inCode)
	}
	c.Obstacle = c.Obstacle.Or(inCode)
	c.AwaitsAccess = reads.AwaitsAccess()
	c.AwaitsLookup = reads.AwaitsLookup()
	needsProof := condition != "" && reads.NeedsProof()
	if confirmation := s.applyInspection(c); confirmation != "" {
		condition, needsProof = confirmation, true
	}
	c.SurvivesLoss = c.Obstacle == readonly.None && !needsProof && !s.PinnedBeyondTransaction()
	return condition
}

// EndTransaction saves the client's values, such as @@IDENTITY, and rolls back the transaction on the server.
// The transaction must have no obstacle. condition is the result of CheckCode.
func (s *State) EndTransaction(server *query.Prober, condition string) (ended bool, err error) {
	err = s.values.SaveLast(&s.server.Values, server, s.machine.Transaction())
	if err != nil || s.Aborted() || s.mustAskAgain() {
		return false, err
	}
	saved, ended, err := lastvalues.SaveAndEnd(&s.values, &s.server.Values, server, s.machine.Transaction(), condition)
	switch {
	case ended, !saved, err != nil: // after an error, the caller tries again or has lost the backend
	case s.doubt != 0: // there may be no transaction
	case condition != "" && !s.foundEmpty():
		s.Reads().Refuted()
	case s.foundEmpty() && len(s.Reads().CallConditions()) > 0: // the next attempt omits them
		s.Reads().CallsUnconfirmed()
	case s.inspectionResult().DependsOnTables(): // the next inspection finds the write
		s.server.Open.CountsTempdb = true
		s.server.Open.WithdrawQuestion()
	default:
		s.keepTransaction(readonly.Nested)
	}
	return ended, err
}

// TransactionEnded records that the server no longer has the client's transaction. rolledBack means
// that its changes may have been undone.
func (s *State) TransactionEnded(rolledBack bool) {
	s.ForgetTransaction()
	s.session.Release(statement.Transaction, "")
	s.session.TransactionDone(rolledBack, false)
	s.calls.transactionEnded(rolledBack, false)
}

// SettleEnded runs the checks and probes that had to wait for the end of the transaction. Unless they find a
// reason to pin, the next review of the idle client releases the backend.
func (s *State) SettleEnded(server *query.Prober, now time.Time) error {
	had := s.server.Settings()
	c := Conclusion{state: s, Now: now, diverged: had.Unknown() &^ s.session.Settings.Unknown()}
	c.Response = new(response.Summary)
	c.checkReports()
	s.revision = pinsProbed
	return c.Settle(server)
}
