package sessionpool

import (
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// tds71State estimates whether a TDS 7.1 client has a transaction open. Servers do not announce transactions in that
// version, and a query after each request would be slow and overwrite the client's @@ERROR. When in doubt, the
// transaction counts as open.
type tds71State struct {
	nesting          response.Nesting
	uncommitted      uncommittedWork
	implicit         bool                // IMPLICIT_TRANSACTIONS may be on
	mayHaveSavepoint bool                // the transaction may have a savepoint
	mayHaveError     bool                // @@ERROR may be nonzero
	server           query.ServerVersion // set before the login is accepted
}

// tds71Request is what the first packet of a TDS 7.1 request shows.
type tds71Request struct {
	verdict    statement.Verdict
	guarded    bool // see response.EndsIfOpen
	usesNoData bool // it only begins or ends a transaction, or runs no statement, like sp_unprepare
	executes   bool // it may run a prepared statement
	hasText    bool // it is a batch or an RPC of one packet, which the server will not discard
}

func readTDS71Request(h tds.Header, payload []byte) (r tds71Request) {
	judge := statement.Judge{Version: tds.V71}
	switch h.Type {
	case tds.PacketSQLBatch:
		r.verdict = judge.Batch(payload, h.EOM(), statement.Settings{})
		text, ok := statement.ReadTransactionBatch(payload)
		r.usesNoData = ok
		r.guarded = ok && text.Guarded && h.EOM()
	case tds.PacketRPC:
		r.verdict = judge.RPC(payload, h.EOM(), statement.Settings{})
		rpc, err := prepared.Inspect(payload, h.EOM(), tds.V71)
		r.executes = err != nil || rpc.First.Proc == tds.ProcExecute
		r.usesNoData = err == nil && unserved.ExecutesNothing(&rpc)
	default:
		return r
	}
	r.hasText = h.EOM() && h.Status&tds.StatusIgnore == 0
	return r
}

// mayKeepError reports whether the request may leave @@ERROR as it is.
func (r *tds71Request) mayKeepError() bool {
	return !r.hasText || r.verdict.Effects&statement.LeavesLast != 0
}

// mayNeedError reports whether the request may read the previous one's @@ERROR, or leave it for the next.
func (r *tds71Request) mayNeedError() bool {
	const mayRead = statement.NeedsError | statement.Unseen | statement.Handles | statement.Cut
	return r.mayKeepError() || r.executes || r.verdict.Effects&mayRead != 0
}

// work describes the request for uncommittedWork. The arguments say whether IMPLICIT_TRANSACTIONS may be on before and
// after the request.
func (r *tds71Request) work(wasImplicit, implicit bool) workRequest {
	// Drivers turn the option off in the same batch as their last commit. That batch begins no transaction.
	implicit = implicit || wasImplicit && r.verdict.Effects&(statement.Writes|statement.Unseen|statement.Cut) != 0
	onlyReads := r.hasText && (r.usesNoData || unserved.ReadsWithoutCalls(&r.verdict))
	return workRequest{
		implicit: implicit, mayWrite: implicit && !onlyReads, guarded: r.guarded,
		namesRollback: !r.hasText || r.verdict.RollsBackToName(),
	}
}

// inspectTDS71Request inspects the first packet of a TDS 7.1 request.
func (p *Pool) inspectTDS71Request(h tds.Header, payload []byte, pipelined bool) {
	r := readTDS71Request(h, payload)
	v := &r.verdict
	p.updateTDS71(func(t *tds71State) {
		if h.Status&tds.StatusReset != 0 {
			t.nesting.Set(0)
			t.uncommitted.nesting.Set(0)
		}
		wasImplicit := t.implicit && h.Status&resetBits == 0
		t.implicit = v.Settings.MayBe(statement.ImplicitTransactions, wasImplicit)
		t.uncommitted.recordRequest(r.work(wasImplicit, t.implicit), pipelined)
		t.mayHaveSavepoint = t.mayHaveSavepoint && t.nesting.Depth() > 0 || v.Effects&statement.Saves != 0
		t.mayHaveError = t.mayHaveError && r.mayKeepError()
		t.nesting.Begin(response.Implicit.If(t.implicit) | response.EndsIfOpen.If(r.guarded) |
			response.CallsWrite.If(r.executes || v.Effects&(statement.Writes|statement.Cut) != 0) |
			response.PartialRollback.If(t.mayHaveSavepoint && (v.RollsBackToName() || !h.EOM())))
	})
}

// inspectTDS71Token inspects a token of a TDS 7.1 response.
func (p *Pool) inspectTDS71Token(token tds.Token, body []byte) error {
	switch token {
	case tds.TokenDone, tds.TokenDoneProc, tds.TokenDoneInProc:
		d, err := tds.DecodeDone(token, body, p.format.Version)
		if err != nil {
			return err
		}
		p.updateTDS71(func(t *tds71State) {
			t.nesting.Done(d)
			t.uncommitted.recordDone(d)
		})
	case tds.TokenError:
		e, err := tds.DecodeServerError(body, p.format.Version)
		if err != nil {
			return err
		}
		p.updateTDS71(func(t *tds71State) {
			t.nesting.Error(e)
			t.uncommitted.nesting.Error(e)
		})
	}
	return nil
}

// currentTDS71 returns a copy of the state.
func (p *Pool) currentTDS71() tds71State {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tds71
}

// updateTDS71 applies a change, and records whether it began or ended the transaction.
func (p *Pool) updateTDS71(change func(*tds71State)) {
	p.mu.Lock()
	was := p.tds71.nesting
	change(&p.tds71)
	now := p.tds71.nesting
	p.mu.Unlock()
	switch {
	case now.Depth() > 0 && now.ID() != was.ID():
		p.conn.SetTransaction(client.NewTransaction)
	case now.Depth() == 0 && was.Depth() > 0:
		p.conn.SetTransaction(client.NoTransaction)
	}
}

// transactionID returns a number that distinguishes the open transaction from the next one. That is the descriptor in
// the request's headers, which TDS 7.1 lacks.
func (p *Pool) transactionID(headers *tds.AllHeaders) uint64 {
	if p.format.Version.AtLeast(tds.V72) {
		return headers.Transaction
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tds71.nesting.ID()
}
