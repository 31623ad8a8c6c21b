package serversession

import (
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/storedcode"
)

// Transaction is what is known of the open transaction of a session's owner.
type Transaction struct {
	Reads   storedcode.Reads
	Nesting response.Nesting // used only if the transaction is not announced
	// BesideFailedLocks is nil unless a read has failed, and no other request has left an obstacle. It is then Reads
	// without the failed ones.
	BesideFailedLocks *storedcode.Reads
	// Question asks the server whether the transaction has written or holds locks (package inspect). It is
	// nil if no such inspection has started since the last request.
	Question *inspect.Question
	// WasIdle means that a request has ended in the transaction, and Continued that a further one has.
	WasIdle, Continued bool
	// Edited means that the transaction is known to have written or locked rows: from a request's own SQL and its row
	// count, or from an earlier inspection. It serves only measurements, and prevents no further inspection.
	Edited bool
	// BeganPinned means that the session may have had a #table when the transaction began.
	BeganPinned bool
	// Tables names every #table that the client has had since the transaction began. CountsTempdb means that an
	// inspection cannot rely on that list, or that the transaction may have changed one of the tables.
	Tables       []string
	CountsTempdb bool
	// Unwatched means that a request may have ended or begun a transaction without the node's noticing. UnwatchedTable
	// means that the session had a #table after such a request.
	Unwatched, UnwatchedTable bool
	// MayHaveState means that a literal or parameter may have run as dynamic SQL, and set a savepoint or read @@SPID.
	MayHaveState bool
	// MaySave means that a request or its procedures may have set a savepoint. Unlike a footprint, it covers the
	// arguments that become part of dynamic SQL.
	MaySave bool
	// BeyondReads means that the text of a request has done more than read and take locks. HasCalls means that a request
	// has called a procedure.
	BeyondReads, HasCalls bool

	// QueryFailed means that the server has failed a query of the node since it last returned @@TRANCOUNT. Aborted means
	// that such a failure has ended the transaction.
	QueryFailed, Aborted bool
	// NotExpected means that the transaction is only assumed to be open, and that the client does not rely on it.
	NotExpected bool
	// PrecedesDoubt means that the transaction was certainly open before the request that first left it in doubt.
	PrecedesDoubt bool
	// OwedBegin is a BEGIN that has been acknowledged, but neither sent nor deferred, because a query has failed.
	OwedBegin *ChainedBegin
}

// ChainedBegin is the BEGIN of a request that also ends a transaction.
type ChainedBegin struct {
	Transaction deferred.Transaction
	InBatch     bool // the client has sent it as SQL text
}

// WithdrawQuestion discards the inspection, and any answer.
func (t *Transaction) WithdrawQuestion() {
	if t.Question != nil {
		t.Question.Withdraw()
		t.Question = nil
	}
}
