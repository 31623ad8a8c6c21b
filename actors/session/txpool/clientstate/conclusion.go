package clientstate

import (
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/serverstate"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// Conclusion tracks a request from the end of its response until the decision to keep or release
// its backend. The caller sets the exported fields, and calls State.Apply, PlanProbes and Decide in
// that order.
type Conclusion struct {
	lastvalues.Outcome
	Verdict *statement.Verdict
	Payload []byte // the buffered part of the request
	Manager *tds.TransMgr
	Plan    *prepared.Plan
	Pin     prepared.Pin // the pin that prepared statements require, if any
	Needs   Needs
	Now     time.Time

	Reset, KeepsTransaction bool // whether the client requested a reset, and whether that reset keeps its transaction
	NodeReset               bool // the request carried a reset that the node added
	Rejected                bool // the server has rejected the request for its syntax, so Verdict is empty
	FailedRead              bool // the request has only read or locked rows, and its client has seen none of it succeed
	Dropped                 bool // the server has discarded both the request and the reset that it carried
	OutsideDatabase         bool // the request is a USE that has run although the client's database is unavailable
	Commits                 bool // the request is a COMMIT during an identity hold, as after an INSERT
	Prepares                bool // the request prepares statements
	Branch                  bool // the request ran on a MARS branch, so values such as @@ERROR are not saved
	Holds                   bool // an identity hold must follow, so that an upgrade can save values such as @@IDENTITY
	AsksAtOnce              bool // the query for @@TRANCOUNT cannot be postponed
	// KeptLevel is the isolation level that the client had before its reset. The node compares it
	// with the level afterwards, to learn whether this server's resets keep the level. It is 0 if
	// no test is needed, or if the request itself may set a level.
	KeptLevel uint8

	// Event is the input from which the state machine decides what happens to the backend. The
	// caller sets the fields about the backend's health, and this package sets the rest.
	Event txstate.Event

	state       *State
	diverged    statement.Options  // options in which the backend may differ from the client
	testedLevel uint8              // isolation level before a reset, to compare with the level read back; 0: no test
	cacheMisses serverstate.Lesson // cache entries to fill once the options are read back
}

// Apply updates the client's settings, pins and values such as @@IDENTITY after a response. It uses
// both the analysis of the SQL and the changes that the server has reported. It also begins to fill
// in c.Event. The result is true if the request may have written data.
func (s *State) Apply(c *Conclusion) (wrote bool) {
	found, e := c.Response, &c.Event
	c.state, e.Kind = s, txstate.EvDone
	c.recordReset()
	e.Unannounced = s.machine.Unannounced() && (!found.Reset || c.KeepsTransaction)
	o := c.outcome()
	if c.inWrongDatabase() {
		c.diverged |= 1 << statement.Database
		e.OutOfSync = e.OutOfSync || o.IsOpen
	}
	level := s.session.Settings.Level()
	if c.Needs.Any(NeedsStateUpdate | NeedsHandles | NeedsLoginValues) {
		c.recordState(o)
	}
	c.recordResponsePins(o)
	wrote = s.values.Record(&s.server.Values, &c.Outcome)
	s.shareReads(lastvalues.Reads(c.Effects, c.Substitutable))
	c.recordChanges(o.IsOpen)
	if found.Reset && level != 0 && level == s.session.Settings.Level() {
		c.diverged |= 1 << statement.Isolation // some servers also reset the isolation level
	}
	s.server.SetSettings(s.session.Settings.Forget(c.diverged))
	c.markEnvUnverified()
	if !o.IsOpen {
		c.checkReports()
	}
	unsaved := s.values.Unsaved(&s.server.Values) && !c.Branch
	setsValue := !o.Errors && (c.Commits || c.Analyzed && c.Verdict.LeavesValue())
	mayBeRead := unsaved || setsValue || c.Holds
	holds := s.login.Policy.IdentityHold > 0 && (mayBeRead || s.values.IsReader())
	e.AwaitsNext = !c.inWrongDatabase() && (c.Dropped || holds)
	return wrote
}

// inWrongDatabase reports whether the request's USE has failed outside the client's database. The client must not keep
// that backend.
func (c *Conclusion) inWrongDatabase() bool { return c.OutsideDatabase && c.Response.Database == "" }

// Failed reports whether a part of the request may not have run.
func (c *Conclusion) Failed() bool {
	return c.Response.Failed || c.Response.Cancelled || c.Ignored || c.Unparsed
}

// Open reports whether a transaction is open. Call it after the state machine has been given the
// response's transaction changes.
func (c *Conclusion) Open() bool { return c.state.machine.Transaction() != 0 || c.Event.Unannounced }

// CallsReset reports whether the request is an RPC of sp_reset_connection.
func (c *Conclusion) CallsReset() bool { return c.Analyzed && c.Effects&statement.Resets != 0 }

// outcome returns what the response reports about the client's session.
func (c *Conclusion) outcome() statement.Outcome {
	found := c.Response
	o := statement.Outcome{
		Errors: c.Failed(), Wire: !c.Unparsed, Database: found.Database, Language: found.Language,
		WasOpen: c.state.machine.Open() && (!c.Reset || c.KeepsTransaction), IsOpen: c.Open(),
		RolledBack: found.Transaction.RolledBack, ReturnStatus: found.ReturnStatus, NoDocument: found.NoDocument,
		Now: c.Now,
	}
	if found.Transaction.Changed {
		o.IsOpen = found.Transaction.Descriptor != 0
	}
	return o
}

func (c *Conclusion) pin(reason statement.Reason, name string) {
	c.state.session.Pin(reason, name, c.Verdict.Digest, c.Now)
}

// recordReset applies the effects of a reset to the client's session and to the server's.
func (c *Conclusion) recordReset() {
	s := c.state
	if c.Response.Reset || c.CallsReset() {
		c.diverged |= s.server.WrongAfterReset()
	}
	if c.CallsReset() && s.server.Foreign() { // the response reports the backend's defaults, not the client's
		c.Response.Database, c.Response.Language = "", ""
	}
	if c.Response.Reset {
		s.server.ResetAcknowledged()
	}
	if c.Reset {
		s.Reset(c.KeepsTransaction, c.Now)
	}
	if c.CallsReset() {
		s.requireCleanupFor(anyReason)
		if !c.Failed() {
			s.server.Recovery.Reset()
			s.calls.forget()
		}
	}
}

// recordState applies the request's predicted effects to the client's session.
func (c *Conclusion) recordState(o statement.Outcome) {
	s := c.state
	before := s.session.Settings
	s.session.Release(statement.BulkLoad, "") // any message ends the server's wait for rows
	switch {
	case c.Analyzed:
		o.MayBeOpen = c.leavesDoubt()
		s.session.Apply(c.Verdict, o)
		s.server.Reports.Expect(c.Verdict.Changes())
		s.UsedLoginValues(c.Verdict.LoginValues())
		if !s.calls.recordRequest(c.Verdict, o.Errors) {
			c.pin(statement.UnseenCode, "too many unread modules")
		}
		c.recordHandles()
	case c.Type == tds.PacketTransMgr:
		s.session.ApplyManager(c.Manager, o)
	case c.Type != tds.PacketBulkLoad:
		c.pin(statement.NotUnderstood, "")
	}
	c.pinPrepared(c.Plan.Pin())
	c.Plan.End()
	if c.CallsReset() { // a reset frees the server's prepared handles
		s.server.Prepared.Forget()
	}
	if s.session.Settings != before {
		s.inferred.Changed(&before, &s.session.Settings)
		if after := s.session.Settings.Relative(s.login.Base); after.Database() != before.Database() {
			c.diverged |= s.ForgetDatabaseDefaults() // this backend may have them from a SET
		}
		s.session.Settle(s.session.Settings.Relative(s.login.Base), c.Now)
	}
}

// recordResponsePins adds the pins that do not come from the SQL text. Their causes are prepared
// statements, a distributed or unannounced transaction, an unparsable response, and an unexpected
// reset.
func (c *Conclusion) recordResponsePins(o statement.Outcome) {
	s := c.state
	c.pinPrepared(c.Pin)
	switch {
	case !c.Response.Transaction.Distributed:
	case c.Analyzed:
		c.pin(statement.DTC, statement.DistributedTransaction)
	default:
		c.pin(statement.DTC, "")
	}
	if c.Unparsed {
		c.pin(statement.OutOfStep, "")
	}
	began := s.announces.observe(&c.Outcome, o.WasOpen)
	cannotAsk := s.login.Policy.NeverAsks || s.login.Traits.Uncounted
	if cannotAsk && (began || !o.IsOpen && c.suggestsHiddenTransaction()) {
		c.pin(statement.OutOfStep, unannouncedTransactionPin)
	}
	unrequestedReset := c.Response.Reset && !c.Reset && !c.NodeReset
	if unrequestedReset && (!c.CallsReset() || o.Errors) {
		c.pin(statement.NotUnderstood, "reset")
		s.server.Prepared.Forget()
	}
}

// recordChanges tells the stored-code cache that the request, and possibly its transaction, has
// ended. At the end of a transaction, the cache announces the client's code changes again.
// recordChanges then calls CodeRead, in case called code has been analyzed in the meantime.
func (c *Conclusion) recordChanges(open bool) {
	s, t := c.state, &c.Response.Transaction
	open = open || t.Nesting.Begun() > 0 && !t.Changed // the server may not have announced the transaction
	// DDL can begin an implicit transaction without any token, so its changes stay pending until AskTransaction.
	changesCode := c.Analyzed && len(c.Verdict.ChangedDatabases()) > 0
	open = open || !t.Changed && changesCode && c.leavesDoubt()
	ended := s.machine.Open() && !open || t.Changed || t.Ended
	if rolledBack := t.RolledBack || t.Aborted; rolledBack || ended {
		s.calls.transactionEnded(rolledBack, open)
	} else {
		s.calls.code.Concluded(open)
	}
	s.CodeRead(c.Now)
}

// Decide sets Event.Pinned, after adding the pins that pins.raise requires. It also sets the length
// of the identity hold, if the client gets one.
func (c *Conclusion) Decide() {
	s, e, policy := c.state, &c.Event, c.state.login.Policy
	s.parseFailed, s.revision = c.Unparsed, pinsUpToDate
	if s.raised.Has(statement.SetOption) && s.session.Settings != (statement.Settings{}) {
		c.pin(statement.SetOption, raisedPin)
	}
	if s.raised.Has(statement.Prepared) && c.Prepares {
		c.pin(statement.Prepared, raisedPin)
	}
	s.pinIfConverted(c.Now)
	e.Pinned = s.updatePins(c.Verdict.Digest, c.Open(), c.Now)
	reusable := !c.Open() && !e.Pinned && !e.Suspect && !e.Failing
	switch {
	case e.AwaitsNext:
		s.grantIdentityHold(s.values.HoldTime(policy.IdentityHold))
	case reusable && !c.Branch && !c.inWrongDatabase() && s.ShouldSave():
		e.AwaitsNext = true
		s.grantIdentityHold(0) // a hold of length 0: save the values right after the response is sent
	}
}
