package txpool

import (
	"cmp"
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// Announcing is how to treat a server that may not announce the transactions which T-SQL
// begins (ENVCHANGE 8 to 10). Babelfish does not, and no server does to clients of TDS 7.1.
type Announcing uint8

const (
	// AskWhereDoubtful asks servers that do not look like SQL Server, or have
	// left a transaction unannounced, for @@TRANCOUNT where there is a doubt.
	AskWhereDoubtful Announcing = iota
	AskAlways                   // treats every server as one that does not announce them
	AskNever                    // a transaction that was not announced pins for good
)

// question is what is not known after a response, as bits.
type question uint8

const (
	askState     question = 1 << iota // what unread code did, and state that may have changed or ended
	askTranCount                      // whether a transaction is open
	askNested                         // for a nested transaction, if it is
)

// observations are what earlier requests have shown of the client and of its servers.
type observations struct {
	announced   bool   // the server has announced a transaction that a batch began
	unannounced bool   // it has not announced one
	tranUnknown bool   // nobody waited for the answer when it was last asked for a transaction
	unanswered  uint32 // questionOf the read-back that has failed since the client was pinned; 0: none
}

// announcing notes what a response shows of how the server treats transactions; was means
// that one was open before. It returns true if the server has left one unannounced.
func (o *observations) announcing(r *request, was bool) (unannounced bool) {
	a := &r.response.found
	switch {
	case r.msg.typ != tds.PacketTransMgr && a.Transaction.Changed && a.Transaction.Descriptor != 0:
		o.announced = true
	case a.Transaction.Depth > 0 && !a.Transaction.Changed && !was:
		o.unannounced = true
		return true
	}
	return false
}

// openQuestions is what the backend must be asked before it is known what the request
// left in it.
func (p *Pool) openQuestions(r *request, e *txstate.Event) question {
	q := p.doubts(r, e)
	if (p.core.Transaction() != 0 || e.Unannounced) && r.nextFollows() && !r.response.found.Cancelled {
		q |= askNested
	}
	return q
}

func (p *Pool) doubts(r *request, e *txstate.Event) (q question) {
	if e.OutOfSync || r.response.lost || p.core.Left() || p.core.Transaction() != 0 {
		return 0
	}
	if pinnedBy(&p.state, statement.BulkLoad) {
		return 0 // a server that waits for rows takes no question
	}
	if p.learned.tranDoubtful(r, e.Unannounced, p.settings.Transactions, &p.login.traits) || r.msg.typ == tds.PacketTransMgr && !p.conn.Version().AtLeast(tds.V72) {
		const ends = statement.Commits | statement.RollsBack | statement.Unseen
		if a := &r.response.found; a.Transaction.Depth > 0 && !a.Failed && !a.Cancelled && r.judged.known && r.judged.verdict.Effects&ends == 0 {
			// On Babelfish, a query between BEGIN and SET TRANSACTION ISOLATION LEVEL aborts the
			// transaction. So the node asks only once the transaction may have ended.
			p.state.Pin(statement.Transaction, "", r.judged.verdict.Digest, time.Now())
			e.Unannounced = true
			return 0
		}
		q |= askTranCount
	}
	if !e.Unannounced && (p.unsettled(r) || p.markedByCancel(r)) {
		q |= askState
	}
	return q
}

// tranDoubtful reports whether a transaction may have begun, or with unannounced the
// one that is open have ended, without an announcement.
func (o *observations) tranDoubtful(r *request, unannounced bool, mode Announcing, server *backend.Traits) bool {
	switch {
	case mode == AskNever, server.Uncounted:
		return false
	case o.tranUnknown:
		return true
	case mode == AskAlways, o.unannounced:
	case o.announced || !server.Silent:
		return false
	}
	a := &r.response.found
	switch r.msg.typ {
	case tds.PacketTransMgr:
		return unannounced
	case tds.PacketBulkLoad:
		return true // nothing was asked after INSERT BULK
	}
	may := statement.Begins | statement.Implicit | statement.Unseen | statement.Handles
	if unannounced {
		may = statement.Transactions | statement.Unseen | statement.Handles
	}
	return a.Transaction.Depth > 0 || unannounced && (a.Transaction.Ended || a.Failed || a.Cancelled) || !r.judged.known || r.judged.verdict.Effects&may != 0
}

// inTransaction asks whether a transaction is open, which SQL Server does not tell clients of
// TDS 7.1.
func (p *Pool) inTransaction(r *request) (open bool, err error) {
	p.values.Probe(&p.session().values, func() (kept bool) {
		open, kept, err = r.prober().InTransaction(!p.conn.Version().AtLeast(tds.V72) && !p.login.traits.Leaves())
		return kept
	})
	return open, err
}

// askBackend asks the server what the request left, while the end of the response is held back.
func (p *Pool) askBackend(r *request, questions question, e *txstate.Event) {
	var tranErr, stateErr error
	if questions&askTranCount != 0 {
		var open bool
		open, tranErr = p.inTransaction(r)
		if e.Unannounced = p.concludeTranCount(r, e.Unannounced, tranErr == nil && !open, time.Now()); !e.Unannounced {
			p.checkReports(r, p.session())
		}
	}
	switch {
	case tranErr != nil:
	case !e.Unannounced && p.core.Transaction() == 0:
		if stateErr = p.settle(r); stateErr == nil {
			stateErr = p.clearCancelMark(r)
		}
	case questions&askNested != 0:
		tranErr = p.nestNext(r)
	}
	p.learned.tranUnknown = errors.Is(tranErr, query.ErrCancelled)
	if err := cmp.Or(tranErr, stateErr); !query.Answered(err) {
		p.conn.Host().Log.Warn("closing backend: session state probe failed", "bucket", p.conn.Bucket().ID, "err", err)
		e.OutOfSync = true
	}
}

// concludeTranCount returns whether a transaction is open that the server has not announced.
// was is what was known before the question; ended means that the answer was none.
func (p *Pool) concludeTranCount(r *request, was, ended bool, now time.Time) (open bool) {
	switch {
	case ended:
		p.code.TransactionEnded(false)
		p.learnCode()
		p.state.Release(statement.Transaction, "")
		p.state.TransactionDone(r.response.found.Failed || r.response.found.Transaction.Aborted, false)
	case !was:
		p.state.Pin(statement.Transaction, "", r.judged.verdict.Digest, now)
	}
	return !ended
}
