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
	r, err := p.Server.Run(p.batchIn(roundtrip.EndReadOnly, transaction, comment+endSQL(test, confirmation), maxResult))
	if err != nil {
		return false, err
	}
	return outcomeOf(&r, p.answersIn(&r))
}

// endSQL returns one statement that selects 1 if it has rolled back, and otherwise 0. Servers announce no rollback in TDS 7.1.
func endSQL(test, confirmation string) string {
	const end = " BEGIN ROLLBACK TRANSACTION SELECT 1 END ELSE SELECT 0"
	if confirmation == "" {
		return test + end
	}
	return test + " BEGIN " + confirmation + " " + test + " AND " + readonly.Unconfirmed + " = 0" + end + " END ELSE SELECT 0"
}

// answersIn returns the values that a response has before its first error.
func (p Prober) answersIn(r *Result) (answers []string) {
	values, _ := tds.Values(r.Payload, p.Format.Version, p.Format.ColumnEncryption) // the caller finds that an answer is missing
	for _, value := range values {
		text, _ := value.Text()
		answers = append(answers, text)
	}
	return answers
}

// outcomeOf interprets the answers of endSQL.
func outcomeOf(r *Result, answers []string) (ended bool, err error) {
	switch {
	case r.Transaction.Opened():
		return false, ErrBeganTransaction
	case r.Error != nil:
		return false, r.Error // the error may have ended the transaction, even if the IF test was false
	case r.Failed || len(answers) != 1 || answers[0] != "0" && answers[0] != "1":
		return false, errUnknownOutcome
	}
	return answers[0] == "1", nil
}

// SavedEnd is the result of SaveAndEnd. After an error, it has what the server had returned until then.
type SavedEnd struct {
	Read   bool // Values and Rows are valid
	Values Lasting
	// Rows is 0 if the count is too large. The transaction is then still open, and KeptRowCount is as for PeekRowCount.
	Rows         RowCount
	KeptRowCount bool
	Ended        bool
}

// SaveAndEnd is Values and EndReadOnly in one batch.
func (p Prober) SaveAndEnd(cursors bool, transaction uint64, confirmation string) (s SavedEnd, err error) {
	if assumer, ok := p.Server.(Assumer); ok {
		answer, err := assumer.Value(roundtrip.SaveAndEnd)
		return SavedEnd{Read: true, Values: Lasting{answer, answer}, Rows: CountOf(1), Ended: err == nil}, err
	}
	text := releaseComment + declareRows + " " + selectLasting("@rows", cursors) +
		" IF @rows <= " + strconv.Itoa(MaxRows) + " BEGIN " + endSQL(outermost, confirmation) + " END ELSE BEGIN SELECT 0 " + restoreLargeRowCount + " END"
	r, err := p.Server.Run(p.batchIn(roundtrip.SaveAndEnd, transaction, text, maxResult))
	if err != nil {
		return s, err
	}
	answers := p.answersIn(&r)
	if len(answers) > 0 {
		var rows uint64
		if s.Values, rows, s.Read = parseLasting(answers[0]); s.Read {
			s.Rows = CountOf(rows)
			s.KeptRowCount = isRestoredRowCount(rows) && r.Err() == nil
		}
		answers = answers[1:]
	}
	if s.Ended, err = outcomeOf(&r, answers); err == nil && !s.Read {
		return SavedEnd{}, errUnknownOutcome
	}
	return s, err
}

var errUnknownOutcome = errors.New("session: the server did not report whether it has released the transaction")

// maxRestoredRowCount bounds the server's work for PeekRowCount.
const maxRestoredRowCount = 100_000_000

func isRestoredRowCount(rows uint64) bool { return rows > MaxRows && rows <= maxRestoredRowCount }

const declareRows = "DECLARE @rows int SELECT @rows = @@ROWCOUNT"

// restoreLargeRowCount restores a kept value above MaxRows by selecting that many rows. That
// SELECT is in sp_executesql, so that it is compiled only if it is needed.
var restoreLargeRowCount = fmt.Sprintf(
	"IF @rows > %d AND @rows <= %d EXEC sp_executesql N'DECLARE @n int SELECT TOP (@rows) @n = 1 FROM %s', N'@rows int', @rows",
	MaxRows, maxRestoredRowCount, rowSource(maxRestoredRowCount))

// PeekRowCount reads @@ROWCOUNT inside a transaction. If the value is too large for a RowCount, the
// query tries to leave it unchanged, and kept reports success.
func (p Prober) PeekRowCount(transaction uint64) (rows RowCount, kept bool, err error) {
	text, err := p.queryValueIn(roundtrip.PeekRowCount, transaction, declareRows+" SELECT @rows "+restoreLargeRowCount)
	if n, notNumber := strconv.ParseUint(text, 10, 64); err == nil && notNumber == nil {
		return CountOf(n), isRestoredRowCount(n), nil
	}
	return 0, false, err
}
