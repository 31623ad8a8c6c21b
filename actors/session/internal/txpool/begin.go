package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/deferred"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// This file connects package deferred to requests.

// transactionRequest returns the request as one that only begins or ends a transaction. ok is
// false if it does anything else.
func (r *request) transactionRequest() (m statement.TransactionText, ok bool) {
	switch {
	case !r.msg.complete || r.msg.ignored || r.judged.pin != "":
	case r.msg.typ == tds.PacketTransMgr:
		return statement.TransactionText{TransMgr: r.manager}, true
	case r.msg.typ == tds.PacketSQLBatch && r.pooling.conn.Quirks().BeginsByText && !r.msg.headers.Notifications:
		return statement.ReadTransactionText(r.payload()[r.msg.headers.Size:])
	}
	return m, false
}

// mayDefer reports whether a transaction with some isolation level can be begun later.
func (p *Pool) mayDefer(want *statement.Settings, isolation byte) bool {
	neverAsks := p.settings.Transactions == AskNever
	switch {
	case !want.Executes() && want.WithIsolation(isolation) != *want:
		return false // a SET could not give the client's backend the level
	case want.MayBe(statement.ImplicitTransactions, false), p.outOfStep, p.core.Unannounced() && neverAsks:
		return false // the BEGIN may be a nested one
	case !p.conn.Version().AtLeast(tds.V72) && neverAsks:
		return false // nobody would learn of its end
	}
	return !pinnedBy(&p.state, statement.DTC, statement.OutOfStep)
}

// transactionState returns what package deferred decides by.
func (p *Pool) transactionState(r *request, isolation byte) deferred.State {
	ended := r.msg.reset && !r.keepsTransaction() // by the time that the request runs
	s := deferred.State{Deferred: p.core.Deferred(), Open: p.core.Open() && !ended, MayDefer: p.mayDefer(&r.judged.want, isolation)}
	switch named := r.msg.headers.Transaction; {
	case !p.conn.Version().AtLeast(tds.V72):
		s.Named = true // requests have no descriptor
	case s.Deferred:
		s.Named = r.msg.named
	case s.Open:
		s.Named = named == p.core.Transaction()
	default:
		s.Named = named == 0 || ended && named == p.core.Transaction()
	}
	return s
}

// answerTransaction answers a request that begins a transaction, or ends an empty one. It
// returns nil if a server must answer.
func (p *Pool) answerTransaction(r *request) (answer []byte) {
	m, ok := r.transactionRequest()
	if !ok {
		return nil
	}
	r.judged.commits = m.Type == tds.TMCommit && p.core.AwaitsNext()
	action := p.tran.Decide(p.transactionState(r, m.Isolation), &m.TransMgr, m.Guarded)
	switch action {
	case deferred.Forward:
		return nil
	case deferred.EndAndNext:
		r.splitOffNext(&m)
		return nil
	}
	if r.msg.reset {
		if !p.resetWithoutServer(r) {
			return nil
		}
		answer = tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
		p.recovery.Reset()
	}
	answer = p.resets.appendUndone(answer)
	done := tds.Done{CurCmd: tds.CurCmdBegin}
	if action == deferred.End {
		how := tds.EnvCommitTransaction
		if done.CurCmd = tds.CurCmdCommit; m.Type == tds.TMRollback {
			how, done.CurCmd = tds.EnvRollbackTransaction, tds.CurCmdAbort
		}
		answer = p.tran.AppendEnd(answer, how, p.conn.Version())
		p.on(txstate.EvEnded)
		p.tran = deferred.Transaction{}
	}
	if action == deferred.Begin || m.BeginNext {
		answer = p.deferBegin(answer, deferred.Requested(&m.TransMgr))
	}
	return done.Append(answer, p.conn.Version())
}

// deferBegin makes t the client's transaction, and appends the token that tells the client.
func (p *Pool) deferBegin(dst []byte, t deferred.Transaction) []byte {
	p.on(txstate.EvDeferred)
	p.setIsolation(t.Isolation())
	p.tran = t
	return p.tran.Announce(dst, p.conn.Version())
}

// nameTransaction puts the server's descriptor in the place of the node's in a new request. If
// no server has begun the transaction yet, beginDeferred does that later.
func (p *Pool) nameTransaction(r *request) {
	if p.core.Deferred() && r.msg.reset && !r.keepsTransaction() {
		p.on(txstate.EvEnded)
		p.resets.undone, _ = p.tran.Descriptors()
		p.tran = deferred.Transaction{}
	}
	if r.response.prefixed = p.resets.undone != 0; r.response.prefixed && r.msg.headers.Transaction == p.resets.undone {
		r.setTransaction(0)
	}
	ours, servers := p.tran.Descriptors()
	if ours == 0 || r.msg.headers.Transaction != ours || !p.core.Deferred() && p.core.Transaction() != servers {
		return
	}
	r.msg.named, r.msg.headers.Transaction = true, 0
	if !p.core.Deferred() {
		r.setTransaction(servers)
	}
}

// setTransaction writes a descriptor into the request.
func (r *request) setTransaction(d uint64) {
	r.msg.headers.Transaction = d
	tds.SetTransaction(r.payload(), d)
}

// beginsDeferred reports whether the request begins the client's deferred transaction at the
// server. A driver's query for type information does not, or a client that has only connected
// would hold a connection.
func (w preparation) beginsDeferred() bool {
	r := w.r
	switch {
	case !w.p.core.Deferred():
		return false
	case !r.msg.complete || r.msg.reset || !r.msg.named && w.p.conn.Version().AtLeast(tds.V72):
		return true
	case r.msg.typ == tds.PacketRPC:
		return r.rpc.Len() != 1 || !statement.OnlyDescribesServer(r.rpc.First.Name)
	}
	return r.msg.typ != tds.PacketSQLBatch || !statement.OnlyDescribesServer(r.payload()[r.msg.headers.Size:])
}

// beginDeferred begins the client's transaction at the server. If the server refuses, answer is
// the whole response to the request.
func (w preparation) beginDeferred() (answer []byte, err error) {
	p, r, s, v := w.p, w.r, w.s, w.p.conn.Version()
	begun := w.canAdopt()
	if begun {
		p.tran.Adopt(s.spare)
		s.spare = deferred.Spare{}
	} else {
		begun, err = p.tran.Begin(r, v)
	}
	refused := (*tds.ServerError)(nil)
	switch {
	case !begun && !errors.As(err, &refused):
		return nil, err
	case s.needsReset:
		return nil, errNotReset
	case !begun:
		s.settings = s.settings.Forget(1 << statement.Isolation)
		return client.FailedDone(r.msg.typ).Append(p.tran.AppendEnd(refused.Append(nil, v), tds.EnvRollbackTransaction, v), v), nil
	}
	s.settings = p.tran.ApplyIsolation(s.settings, v)
	_, descriptor := p.tran.Descriptors()
	p.step(txstate.Event{Kind: txstate.EvBegan, Transaction: descriptor, Unannounced: descriptor == 0})
	if r.msg.named {
		r.setTransaction(descriptor)
	}
	return nil, err
}
