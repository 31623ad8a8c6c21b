package clientstate

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// Some servers do not announce transactions with ENVCHANGE tokens, and none does in TDS 7.1. A request
// can then leave its transaction "in doubt": it counts as open until the server has returned a @@TRANCOUNT
// of 0. The predictions in this file affect only when that query is sent. The exception is cannotBegin, which
// lets the node assume without a query that no transaction is open.

// doubt describes a transaction that may or may not be open. It is 0 if the state is certain.
type doubt uint8

const (
	inDoubt            doubt = 1 << iota
	probablyOpen             // the transaction is probably open, so a query would not free the backend
	constraintViolated       // the error was a constraint violation, which ends only its statement, except in a trigger
	mayHaveRolledBack        // a request has failed or rolled back since the state was last certain
	noCount                  // the query has returned no count, as under FMTONLY; it is repeated after the next request

	afterFailure = inDoubt | probablyOpen | mayHaveRolledBack // after an error that usually ends only its statement or batch
)

// leavesDoubt reports whether a transaction may have begun or ended without an announcement.
func (c *Conclusion) leavesDoubt() bool {
	s := c.state
	switch {
	case c.Type == tds.PacketTransMgr && !s.login.Format.Version.AtLeast(tds.V72):
		return true
	case !s.queriesTranCount():
		return false
	case s.doubt != 0:
		return true
	case c.Type == tds.PacketTransMgr:
		return c.Event.Unannounced
	case !c.Analyzed:
		return true
	case c.Event.Unannounced:
		return !c.cannotEnd()
	}
	return !c.cannotBegin()
}

// queriesTranCount reports whether the node relies on @@TRANCOUNT, rather than on announcements.
func (s *State) queriesTranCount() bool {
	l := s.login
	if l.Policy.NeverAsks || l.Traits.Uncounted {
		return false
	}
	return l.Policy.AlwaysAsks || s.announces.missed || l.Traits.Silent && !s.announces.seen
}

// cannotBegin reports whether the request cannot have left a transaction open: it only set options,
// or ran in autocommit mode without a BEGIN, user procedure or prepared statement.
func (c *Conclusion) cannotBegin() bool {
	const mayBegin = statement.Begins | statement.Implicit | statement.Unseen | statement.Handles | statement.Cut
	s := c.state
	switch {
	case c.Effects&mayBegin != 0, c.Response.Transaction.Nesting.Begun() > 0:
		return false
	case c.usesNoObject(), !s.session.Settings.Executes():
		return true
	}
	// Unless the login turns the option off, the server's "user options" may have turned it on.
	byDefault := s.probesKeepRowCount() && s.login.Base.MayBe(statement.ImplicitTransactions, true) && c.Verdict.Obstacle() != readonly.None
	return !s.session.Settings.MayBe(statement.ImplicitTransactions, byDefault) && !c.Verdict.Changes().Has(statement.ImplicitTransactions)
}

// suggestsHiddenTransaction reports whether the request has probably begun a transaction that must keep its
// backend, although no DONE token shows that. It applies when the node does not query @@TRANCOUNT.
func (c *Conclusion) suggestsHiddenTransaction() bool {
	if s := c.state; !s.login.Traits.Silent || s.announces.seen {
		return false
	}
	implicit := c.Effects&statement.Implicit != 0 && c.Verdict.Obstacle() != readonly.None
	return implicit || c.certainlyOpen() || c.Response.Number() == response.TranCountChanged
}

// usesNoObject reports whether the request neither writes nor names a table or function.
func (c *Conclusion) usesNoObject() bool {
	footprint, _ := c.Verdict.Footprint()
	for range footprint.Objects() {
		return false
	}
	return c.Verdict.Obstacle() == readonly.None
}

// cannotEnd reports whether the transaction in which the request ran must still be open.
func (c *Conclusion) cannotEnd() bool {
	const mayEnd = statement.Commits | statement.RollsBack | statement.Unseen | statement.Handles | statement.Resets | statement.Cut
	if found := c.Response; found.Transaction.Ended || found.Failed || found.Cancelled {
		return false
	}
	return c.Effects&mayEnd == 0 || c.Verdict.Obstacle() == readonly.None && c.state.login.ReleasesTransactions()
}

// certainlyOpen reports whether the request has begun a transaction and cannot have ended it. SQL Server
// shows a BEGIN in its DONE token. Babelfish does not, so there only the text proves it.
func (c *Conclusion) certainlyOpen() bool {
	if !c.Analyzed || c.Failed() || c.state.doubt&mayHaveRolledBack != 0 {
		return false
	}
	const ends = statement.Commits | statement.RollsBack | statement.Unseen
	return c.Type == tds.PacketSQLBatch && c.Verdict.LeavesTransactionOpen() || c.Response.Transaction.Nesting.Begun() > 0 && c.Effects&ends == 0
}

// nextDoubt returns the doubt that the request leaves.
func (c *Conclusion) nextDoubt() doubt {
	s, t := c.state, &c.Response.Transaction
	d := inDoubt | s.doubt&mayHaveRolledBack
	if c.Failed() || t.Aborted {
		d |= mayHaveRolledBack
	}
	wasOpen := c.Event.Unannounced && (s.doubt == 0 || s.doubt&probablyOpen != 0)
	onlyWrote := c.Effects&(statement.Writes|statement.Commits|statement.RollsBack) == statement.Writes && d&mayHaveRolledBack == 0
	// After a successful read, probablyOpen is not set, so @@TRANCOUNT is queried immediately. Without that
	// result, the transaction could not be released, or survive a failover.
	seemsOpen := (wasOpen || c.probablyBegan()) && !c.probablyEnded()
	if seemsOpen && (onlyWrote || !s.values.SurvivesQuery()) {
		d |= probablyOpen
		if response.ViolatesConstraint(c.Response.Number()) && c.Effects&statement.Unseen == 0 {
			d |= constraintViolated
		}
	}
	return d
}

// probablyBegan reports whether the response suggests that the request has begun a transaction.
func (c *Conclusion) probablyBegan() bool {
	found := c.Response
	return found.Transaction.Nesting.Begun() > 0 || c.Effects&statement.Implicit != 0 && !found.NotCompiled(c.Type) && !tds.IsUnknownName(found.Number())
}

// firstUserError is the lowest number of RAISERROR, which ignores XACT_ABORT.
const firstUserError = 50000

// probablyEnded reports whether the response suggests that the request has ended its transaction.
func (c *Conclusion) probablyEnded() bool {
	found := c.Response
	aborted := c.Failed() && found.Number() < firstUserError && c.state.session.Settings.MayBe(statement.XactAbort, false)
	return aborted || found.Transaction.Ended || response.EndsTransaction(found.Number())
}

// postponesTranCount reports whether the query for @@TRANCOUNT can wait until the client is idle. After a read, the
// release of the transaction may then replace it.
func (c *Conclusion) postponesTranCount() bool {
	s := c.state
	healthy := !c.Event.Suspect && !c.Event.Failing && c.Response.RoleError == 0
	mayBeReleased := s.doubt == inDoubt && s.readPauses.Usual() && c.Verdict.Obstacle() == readonly.None && !s.values.IsReader()
	mayWait := !c.AsksAtOnce && healthy && s.probesKeepRowCount()
	return mayWait && (mayBeReleased || s.tranCountDelay() != idlepolicy.Delay{})
}

// probesKeepRowCount reports whether the query for @@TRANCOUNT also restores @@ROWCOUNT. It does so for TDS
// 7.1 clients, on servers that behave like SQL Server.
func (s *State) probesKeepRowCount() bool {
	return !s.login.Format.Version.AtLeast(tds.V72) && !s.login.Traits.Leaves()
}

// assumeOpen makes the client keep its backend for an unannounced transaction.
func (c *Conclusion) assumeOpen() {
	if !c.Event.Unannounced {
		c.pin(statement.Transaction, "")
	}
	c.Event.Unannounced = true
}

// tranCountDelay returns how long to postpone the query for @@TRANCOUNT. That query would delay the transaction's
// next statement, and it removes a nonzero @@ERROR from the server.
func (s *State) tranCountDelay() idlepolicy.Delay {
	const (
		noTransactionDelay = 2 * time.Second // a failover before the query disconnects the client
		keptDelay          = 5 * time.Second // the query frees the backend only if the error has ended the transaction
	)
	open, destroysValue := s.doubt&probablyOpen != 0, !s.values.SurvivesQuery()
	keptIfOpen := !s.obstacle.Temporary() && (!s.obstacle.Inspectable() || !s.server.Open.Reads.Full())
	switch {
	case s.doubt&constraintViolated != 0 && keptIfOpen, open && s.values.NeedsServer():
		return idlepolicy.Delay{InDemand: time.Hour, Quiet: time.Hour}
	case destroysValue && (open && keptIfOpen || s.staysPinned()):
		return idlepolicy.Delay{InDemand: keptDelay, Quiet: idlepolicy.QuietHold}
	case open && s.isFailedRead():
		return idlepolicy.Delay{InDemand: s.readPauses.MinIdle(), Quiet: idlepolicy.QuietHold}
	case open && destroysValue:
		return idlepolicy.Delay{InDemand: idlepolicy.MinIdle, Quiet: idlepolicy.QuietHold}
	case open:
		return idlepolicy.Delay{InDemand: idlepolicy.MinIdle, Quiet: time.Second}
	case !destroysValue || s.login.Policy.IdentityHold == 0:
		return idlepolicy.Delay{}
	case s.values.NeedsServer():
		hold := s.values.HoldTime(s.login.Policy.IdentityHold)
		return idlepolicy.Delay{InDemand: hold, Quiet: max(hold, noTransactionDelay)}
	}
	return idlepolicy.Delay{Quiet: noTransactionDelay}
}

// isFailedRead reports whether the transaction has only read, and its last request has left an @@ERROR that can
// be saved without loss. While a deployment replaces a view, all its readers fail, and must not fill the pool.
func (s *State) isFailedRead() bool {
	onlyRead := s.obstacle == readonly.None && !s.server.Open.BeyondReads
	return onlyRead && s.values.CanRaiseAgain() && !s.values.IsReader()
}

// mayHaveCalledReader reports whether the query for @@TRANCOUNT is postponed only because stored code may have written.
func (s *State) mayHaveCalledReader() bool {
	open := &s.server.Open
	onlyCalled := s.obstacle == readonly.None && open.HasCalls && !open.BeyondReads
	return s.doubt == inDoubt|probablyOpen && onlyCalled && s.values.SurvivesQuery() && !s.values.IsReader()
}

// InDoubt reports whether the transaction is only assumed to be open, and AskTransaction can check that.
func (s *State) InDoubt() bool {
	return s.doubt&(inDoubt|noCount) == inDoubt && !s.parseFailed && !s.PinnedBy(statement.BulkLoad)
}

// DoubtTransaction records that an error or a cancel outside a request may have ended an unannounced
// transaction.
func (s *State) DoubtTransaction() {
	if s.machine.Unannounced() && s.queriesTranCount() {
		s.doubt = inDoubt | mayHaveRolledBack
	}
}

// AskTransaction reads @@TRANCOUNT. If the query fails, or finds the transaction Aborted, the transaction still counts as open.
func (s *State) AskTransaction(server *query.Prober) (open bool, err error) {
	open, err = s.values.InTransaction(&s.server.Values, server, s.probesKeepRowCount())
	switch {
	case query.MayHaveRolledBack(err), errors.Is(err, query.ErrCancelled), !query.Answered(err):
		return true, err
	case err != nil:
		s.doubt |= noCount
		return true, err
	case !open && s.MayBeAborted():
		s.server.Open.Aborted = true
		return true, nil
	}
	rolledBack := s.doubt&mayHaveRolledBack != 0
	s.clearDoubt()
	if open {
		s.session.TransactionDone(rolledBack, true) // the old transaction may have ended, and another begun
	} else {
		s.TransactionEnded(rolledBack)
	}
	return open, nil
}

// AskTransaction reads @@TRANCOUNT at the end of a request, and records the result in c.Event.
func (c *Conclusion) AskTransaction(server *query.Prober) error {
	open, err := c.state.AskTransaction(server)
	if open {
		c.assumeOpen()
		return err
	}
	c.Event.Unannounced = false
	c.state.CodeRead(c.Now)
	c.checkReports()
	return nil
}
