package query

import (
	"errors"
	"fmt"
	"strconv"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// These comments identify the batches in the server's traces.
const (
	releaseComment    = "/* sluice: release read-only transaction */ "
	incompleteComment = "/* sluice: roll back incomplete transaction */ "
	aheadComment      = "/* sluice: roll back ahead of the client's request */ "
)

// The conditions for ending a transaction.
const (
	outermost = "IF @@TRANCOUNT = 1"
	anyLevel  = "IF @@TRANCOUNT > 0"
)

// EndReadOnly rolls back a transaction that has only read, and reports whether the server did. The batch
// rolls back only if the transaction is not nested. If confirmation is not "", the batch first runs that SQL,
// which must leave the variable readonly.Unconfirmed at 0.
func (p Prober) EndReadOnly(transaction uint64, confirmation string) (ended bool, err error) {
	return p.endIf(releaseComment, outermost, transaction, confirmation)
}

// EndIncomplete is EndReadOnly for a transaction whose commit must fail, and which may have written.
func (p Prober) EndIncomplete(transaction uint64) (ended bool, err error) {
	return p.endIf(incompleteComment, outermost, transaction, "")
}

// RollBackAhead rolls back a transaction at any level, and reports whether there was one.
func (p Prober) RollBackAhead(transaction uint64) (ended bool, err error) {
	return p.endIf(aheadComment, anyLevel, transaction, "")
}

func (p Prober) endIf(comment, test string, transaction uint64, confirmation string) (ended bool, err error) {
	if assumer, ok := p.Server.(Assumer); ok {
		answer, err := assumer.Value(roundtrip.EndReadOnly)
		return answer == "1", err
	}
	// The batch reports the outcome itself, because servers announce no rollback in TDS 7.1.
	const end = " BEGIN ROLLBACK TRANSACTION SELECT 1 END ELSE SELECT 0"
	text := comment + test + end
	if confirmation != "" {
		text = comment + test + " BEGIN " + confirmation + " " + test + " AND " + readonly.Unconfirmed + " = 0" + end + " END ELSE SELECT 0"
	}
	r, err := p.Server.Run(p.batchIn(roundtrip.EndReadOnly, transaction, text, maxResult))
	if err != nil {
		return false, err
	}
	if r.Transaction.Opened() {
		return false, ErrBeganTransaction
	}
	answer, err := tds.ScalarText(r.Payload, p.Format.Version, p.Format.ColumnEncryption)
	if err == nil && !r.Failed && (answer == "0" || answer == "1") {
		return answer == "1", nil
	}
	if r.Error == nil {
		return false, errUnknownOutcome
	}
	return false, r.Error // the error may have ended the transaction, even if the IF test was false
}

var errUnknownOutcome = errors.New("session: the server did not report whether it has released the transaction")

// maxRestoredRowCount bounds the server's work for PeekRowCount.
const maxRestoredRowCount = 100_000_000

// peekRowCount returns @@ROWCOUNT, and restores a value above MaxRows by selecting that many rows. That
// SELECT is in sp_executesql, so that it is compiled only if it is needed.
var peekRowCount = fmt.Sprintf("DECLARE @rows int SELECT @rows = @@ROWCOUNT SELECT @rows "+
	"IF @rows > %d AND @rows <= %d EXEC sp_executesql N'DECLARE @n int SELECT TOP (@rows) @n = 1 FROM %s', N'@rows int', @rows",
	MaxRows, maxRestoredRowCount, rowSource(maxRestoredRowCount))

// PeekRowCount reads @@ROWCOUNT inside a transaction. If the value is too large for a RowCount, the
// query tries to leave it unchanged, and kept reports success.
func (p Prober) PeekRowCount(transaction uint64) (rows RowCount, kept bool, err error) {
	text, err := p.queryValueIn(roundtrip.PeekRowCount, transaction, peekRowCount)
	if n, notNumber := strconv.ParseUint(text, 10, 64); err == nil && notNumber == nil {
		return CountOf(n), n > MaxRows && n <= maxRestoredRowCount, nil
	}
	return 0, false, err
}
