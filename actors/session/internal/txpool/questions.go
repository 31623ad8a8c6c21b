package txpool

import (
	"cmp"
	"errors"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/serversession"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Announcing is how to treat a server that may not announce the transactions which T-SQL
// begins (ENVCHANGE 8 to 10). Babelfish does not, and no server does to clients of TDS 7.1.
type Announcing uint8

const (
	// AskWhereDoubtful queries @@TRANCOUNT after a request that may have begun or ended a transaction,
	// if the server does not look like SQL Server or has failed to announce one before.
	AskWhereDoubtful Announcing = iota
	AskAlways                   // treats every server as one that does not announce them
	AskNever                    // an unannounced transaction pins the client permanently
)

// question is a bit set of the follow-up queries that are needed after a response.
type question uint8

const (
	askState     question = 1 << iota // what unread code did, and state that may have changed or ended
	askTranCount                      // whether a transaction is open
	askNested                         // if one is open, begin the next transaction nested in it
)

// observations are what earlier requests have shown of the client and of its servers.
type observations struct {
	announced   bool   // the server has announced a transaction that a batch began
	unannounced bool   // the server has failed to announce a transaction
	tranUnknown bool   // the last @@TRANCOUNT query was cancelled
	unanswered  uint32 // questionOf the read-back that has failed since the client was pinned; 0: none
}

// announcing records whether the response shows that the server announces transactions. was means that
// a transaction was open before. It returns true if a transaction began without an announcement.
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

// openQuestions returns the queries that are needed to determine the session state after the request.
func (w *conclusion) openQuestions() question {
	q := w.doubts()
	if (w.c.machine.Transaction() != 0 || w.event.Unannounced) && w.r.nextFollows() && !w.found.Cancelled {
		q |= askNested
	}
	return q
}

func (w *conclusion) doubts() (q question) {
	c, r, e, found := w.c, w.r, &w.event, w.found
	if e.OutOfSync || r.response.lost || c.machine.Left() || c.machine.Transaction() != 0 {
		return 0
	}
	if pinnedBy(&c.state, statement.BulkLoad) {
		return 0 // a server that waits for bulk rows accepts no query
	}
	if c.learned.tranDoubtful(r, e.Unannounced, c.settings.Transactions, &c.login.Traits) || r.msg.typ == tds.PacketTransMgr && !c.conn.Version().AtLeast(tds.V72) {
		const ends = statement.Commits | statement.RollsBack | statement.Unseen
		if found.Transaction.Depth > 0 && !found.Failed && !found.Cancelled && r.analysis.known && r.analysis.verdict.Effects&ends == 0 {
			// On Babelfish, a query between BEGIN and SET TRANSACTION ISOLATION LEVEL aborts the
			// transaction. So the node asks only once the transaction may have ended.
			c.state.Pin(statement.Transaction, "", r.analysis.verdict.Digest, w.now)
			e.Unannounced = true
			return 0
		}
		q |= askTranCount
	}
	if !e.Unannounced && (c.code.Unread.Pending() || w.unsettled() || w.markedByCancel()) {
		q |= askState
	}
	return q
}

// tranDoubtful reports whether a transaction may have begun without an announcement or, if unannounced
// is true, whether the open transaction may have ended.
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
	return a.Transaction.Depth > 0 || unannounced && (a.Transaction.Ended || a.Failed || a.Cancelled) || !r.analysis.known || r.analysis.verdict.Effects&may != 0
}

// askBackend runs the follow-up queries, while the last packets of the response are withheld.
func (w *conclusion) askBackend(questions question) {
	c, e := w.c, &w.event
	var tranErr, stateErr error
	if questions&askTranCount != 0 {
		tranErr = w.askTransaction()
	}
	switch {
	case tranErr != nil:
	case !e.Unannounced && c.machine.Transaction() == 0:
		if stateErr = w.settle(); stateErr == nil && w.markedByCancel() { // any batch lets the server withdraw its report
			_, stateErr = w.r.link().Run(query.Batch(roundtrip.EmptyBatch, serversession.EmptyBatch, c.conn.Version()))
		}
	case questions&askNested != 0:
		tranErr = w.nestNext()
	}
	c.learned.tranUnknown = errors.Is(tranErr, query.ErrCancelled)
	if err := cmp.Or(tranErr, stateErr); !query.Answered(err) {
		c.conn.Host().Log.Warn("closing backend: session state probe failed", "bucket", c.conn.Bucket().ID, "err", err)
		e.OutOfSync = true
	}
}

// askTransaction asks whether an unannounced transaction is open. If the query fails, it assumes so.
func (w *conclusion) askTransaction() (err error) {
	c, r, e := w.c, w.r, &w.event
	var open bool
	c.values.Probe(&w.s.Values, func() (kept bool) {
		open, kept, err = r.prober().InTransaction(!c.conn.Version().AtLeast(tds.V72) && !c.login.Traits.Leaves())
		return kept
	})
	if err != nil || open {
		if !e.Unannounced {
			c.state.Pin(statement.Transaction, "", r.analysis.verdict.Digest, w.now)
		}
		e.Unannounced = true
		return err
	}
	e.Unannounced = false
	maybeRolledBack := w.found.Failed || w.found.Transaction.Aborted
	if maybeRolledBack {
		c.code.RolledBack()
	}
	c.code.TransactionEnded(false)
	c.learnCode()
	c.state.Release(statement.Transaction, "")
	c.state.TransactionDone(maybeRolledBack, false)
	w.checkReports()
	return nil
}

// markedByCancel reports whether only the server's report after a cancel would pin the client.
// SQL Server 2022 calls a session unrecoverable in a cancelled response, and withdraws that in
// the next one.
func (w *conclusion) markedByCancel() bool {
	return w.found.Cancelled && !w.c.state.Pinned() && !w.s.Recovery.Recoverable() && !w.s.Recovery.Off()
}
