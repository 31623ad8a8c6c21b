package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// This file defers a client's BEGIN TRANSACTION until its first statement, using package deferred.

// transactionRequest parses a request that only begins or ends a transaction. ok is false if the
// request does anything else.
func (r *request) transactionRequest() (m statement.TransactionText, ok bool) {
	switch {
	case !r.msg.short() || r.msg.ignored || r.analysis.pin != "":
	case r.msg.typ == tds.PacketTransMgr:
		return statement.TransactionText{TransMgr: r.manager}, true
	case r.msg.typ != tds.PacketSQLBatch || r.msg.headers.Notifications || !r.client.state.Settings().Executes():
	case r.client.defersApplicationBegin():
		return statement.ReadTransactionBatch(r.msg.body())
	case r.client.conn.Quirks().BeginsByText:
		return statement.ReadTransactionText(r.msg.body())
	}
	return m, false
}

// defersApplicationBegin reports whether the server behaves like SQL Server, so that an application's own BEGIN can
// be deferred like a driver's.
func (c *Client) defersApplicationBegin() bool {
	return c.login.ReleasesTransactions() && (c.state.Announces() || !c.conn.Version().AtLeast(tds.V72))
}

// mayDefer reports whether the BEGIN of a transaction with this isolation level can be deferred.
func (c *Client) mayDefer(want *statement.Settings, isolation byte) bool {
	neverAsks := c.settings.Transactions == AskNever
	switch {
	case !want.Executes() && want.WithIsolation(isolation) != *want:
		return false // statements do not execute, so a SET could not apply the isolation level
	case want.MayBe(statement.ImplicitTransactions, false), c.state.OutOfStep(), c.machine.Unannounced() && neverAsks:
		return false // the BEGIN may be a nested one
	case !c.conn.Version().AtLeast(tds.V72) && neverAsks:
		return false // the node would not detect the end of the transaction
	}
	return !c.state.PinnedBy(statement.DTC, statement.OutOfStep)
}

// transactionState returns the input for deferred.Transaction.Decide.
func (c *Client) transactionState(r *request, isolation byte) deferred.State {
	ended := r.msg.resetsTransaction() // the reset ends the transaction before the request runs
	s := deferred.State{Deferred: c.machine.Deferred(), Open: c.machine.Open() && !ended, MayDefer: c.mayDefer(&r.analysis.want, isolation)}
	switch named := r.msg.headers.Transaction; {
	case !c.conn.Version().AtLeast(tds.V72):
		s.Named = true // before TDS 7.2, requests have no transaction descriptor
	case s.Deferred:
		s.Named = r.msg.hasNodeDescriptor
	case s.Open:
		s.Named = named == c.machine.Transaction()
	default:
		s.Named = named == 0 || ended && named == c.machine.Transaction()
	}
	return s
}

// answerTransaction answers a request that begins a transaction, or ends an empty one. It
// returns nil if a server must answer.
func (c *Client) answerTransaction(r *request) (answer []byte) {
	m, ok := r.transactionRequest()
	if !ok {
		return nil
	}
	r.commitsInHold = m.Type == tds.TMCommit && c.machine.AwaitsNext()
	action := c.tran.Decide(c.transactionState(r, m.Isolation), &m.TransMgr, m.Guarded)
	switch action {
	case deferred.Forward:
		return nil
	case deferred.EndAndNext:
		r.splitOffBegin(&m)
		return nil
	}
	if r.msg.reset {
		if !c.resetWithoutServer(r) {
			return nil
		}
		answer = c.acknowledgeReset()
	}
	answer = c.resets.appendRollback(answer)
	done := tds.Done{CurCmd: tds.CurCmdBegin}
	if action == deferred.End {
		how := tds.EnvCommitTransaction
		done.CurCmd = tds.CurCmdCommit
		if m.Type == tds.TMRollback {
			how, done.CurCmd = tds.EnvRollbackTransaction, tds.CurCmdAbort
		}
		answer = c.endDeferred(answer, how)
	}
	if action == deferred.Begin || m.BeginNext {
		answer = r.deferBegin(answer, deferred.Requested(&m.TransMgr))
	}
	return done.Append(answer, c.conn.Version())
}

// endDeferred ends a transaction that no server has, and appends the token that reports it.
func (c *Client) endDeferred(dst []byte, how tds.EnvType) []byte {
	dst = c.tran.AppendEnd(dst, how, c.conn.Version())
	c.stepKind(txstate.EvEnded)
	c.tran = deferred.Transaction{}
	return dst
}

// deferBegin makes t the client's transaction, and appends the token that announces it.
//
// An application's own BEGIN is a statement of its transaction, so a drain must not end that
// transaction as an empty one. It counts as a released transaction instead.
func (r *request) deferBegin(dst []byte, t deferred.Transaction) []byte {
	return r.client.deferBegin(dst, t, r.msg.typ == tds.PacketSQLBatch)
}

func (c *Client) deferBegin(dst []byte, t deferred.Transaction, inBatch bool) []byte {
	c.tran = t
	dst = c.tran.Announce(dst, c.conn.Version())
	if inBatch && (!c.conn.Quirks().BeginsByText || !t.Unnamed()) {
		c.tran.Release(0)
		c.conn.SetTransaction(client.NewTransaction)
	}
	c.stepKind(txstate.EvDeferred)
	c.state.SetIsolation(t.Isolation(), c.conn.Now())
	return dst
}

// translateDescriptor rewrites the transaction descriptor in a new request. The client sends the
// descriptor that the node issued, but the server knows only its own. If the transaction is still
// deferred, the server has no descriptor yet, and beginDeferred writes it later.
//
// If the request carries a reset, translateDescriptor first ends any deferred transaction, unless
// the reset keeps transactions.
func (c *Client) translateDescriptor(r *request) {
	if c.machine.Deferred() && r.msg.resetsTransaction() {
		c.stepKind(txstate.EvEnded)
		ours, _ := c.tran.Descriptors()
		c.resets.setRolledBack(ours)
		c.tran = deferred.Transaction{}
	}
	r.needsPrefix = c.resets.rolledBack() != 0
	if r.needsPrefix && r.msg.headers.Transaction == c.resets.rolledBack() {
		r.msg.setTransaction(0)
	}
	ours, servers := c.tran.Descriptors()
	if ours == 0 || r.msg.headers.Transaction != ours || !c.machine.Deferred() && c.machine.Transaction() != servers {
		return
	}
	r.msg.hasNodeDescriptor, r.msg.headers.Transaction = true, 0
	if !c.machine.Deferred() {
		r.msg.setTransaction(servers)
	}
}

// restoreDescriptor translates the request's descriptor again, after the server transaction that it names was released.
func (r *request) restoreDescriptor() {
	ours, _ := r.client.tran.Descriptors()
	r.msg.setTransaction(ours)
	r.client.translateDescriptor(r)
}

// canUsePlainBegin reports whether the text BEGIN TRANSACTION can start the client's deferred
// transaction in a session with these settings. The transaction must have no name, and the session
// must already have the right isolation level. The node must also learn the outcome: from the server's
// announcement, or in TDS 7.1 from the batch's own report.
func (c *Client) canUsePlainBegin(settings *statement.Settings) bool {
	if !c.machine.Deferred() || !c.tran.Unnamed() {
		return false
	}
	learnsOutcome := c.state.Announces() || c.login.ReportsSpares() && c.settings.Transactions != AskAlways
	return learnsOutcome && settings.Executes() && settings.WithIsolation(c.tran.Isolation()) == *settings
}

// setupFingerprint returns the fingerprint of the setup that a request with these settings needs.
func (c *Client) setupFingerprint(settings *statement.Settings) uint64 {
	return serversession.Print(settings, c.canUsePlainBegin(settings))
}

// canAdopt reports whether the client can adopt the transaction that the backend began in advance.
func (w preparation) canAdopt() bool {
	want := &w.r.analysis.want
	return w.c.tran.Fits(w.s.Spare()) && !w.r.msg.reset && w.s.Has(want) && w.c.canUsePlainBegin(want)
}

// beginsDeferred reports whether the client's deferred transaction must begin on the server before
// this request runs. It need not for a driver's query for type information. Some drivers send that query
// when they connect, so every new client would otherwise hold a backend.
func (w preparation) beginsDeferred() bool {
	r := w.r
	switch {
	case !w.c.machine.Deferred():
		return false
	case w.c.tran.Released(): // under IMPLICIT_TRANSACTIONS, the query would begin another transaction
		return true
	case !r.msg.complete || r.msg.reset || !r.msg.hasNodeDescriptor && w.c.conn.Version().AtLeast(tds.V72):
		return true
	case r.msg.typ == tds.PacketRPC:
		return r.rpc.Len() != 1 || !statement.OnlyDescribesServer(r.rpc.First.Name)
	}
	return r.msg.typ != tds.PacketSQLBatch || !statement.OnlyDescribesServer(r.msg.body())
}

// beginDeferred begins the client's transaction at the server, if the request needs it. If the server
// refuses, the transaction stays deferred.
func (w preparation) beginDeferred() (err error) {
	c, r, s, v := w.c, w.r, w.s, w.c.conn.Version()
	switch {
	case !c.machine.Deferred():
		return nil
	case !w.beginsDeferred():
		r.msg.setTransaction(0)
		return nil
	case w.canAdopt():
		c.tran.Adopt(s.TakeSpare())
	default:
		err = c.tran.Begin(w.link, &r.analysis.want, v)
	}
	refused := (*tds.ServerError)(nil)
	switch {
	case err != nil && !errors.As(err, &refused):
		return err
	case s.NeedsReset():
		return serversession.ErrNotReset
	case refused != nil:
		s.ForgetLevel()
		return repeatable{refused}
	}
	s.SetSettings(c.tran.ApplyIsolation(s.Settings(), v))
	_, descriptor := c.tran.Descriptors()
	c.step(txstate.Event{Kind: txstate.EvBegan, Transaction: descriptor, Unannounced: descriptor == 0})
	r.attempt.beganDeferred = true
	if r.msg.hasNodeDescriptor {
		r.msg.setTransaction(descriptor)
	}
	return nil
}
