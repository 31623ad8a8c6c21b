package query

import (
	"fmt"
	"math"
	"strconv"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// RowCount is a value of @@ROWCOUNT plus one; 0 means that the value is not known.
type RowCount uint16

// MaxRows is the largest @@ROWCOUNT that can be restored: the server has to generate that many rows.
const MaxRows = math.MaxUint16 - 1

// CountOf returns the RowCount for a number of rows.
func CountOf(rows uint64) RowCount {
	if rows > MaxRows {
		return 0
	}
	return RowCount(rows) + 1
}

// RowCount reads @@ROWCOUNT.
func (p Prober) RowCount() (RowCount, error) {
	text, err := p.queryValueIn(roundtrip.SaveRowCount, 0, "SELECT @@ROWCOUNT")
	if n, notNumber := strconv.ParseUint(text, 10, 64); err == nil && notNumber == nil {
		return CountOf(n), nil
	}
	return 0, err
}

// SetRowCount sets @@ROWCOUNT to a known value, and clears @@ERROR, in a session with the given
// settings and transaction. ok is false if the server has refused.
func (p Prober) SetRowCount(n RowCount, s *statement.Settings, transaction uint64) (ok bool, err error) {
	text := n.Batch()
	if s.MayBe(statement.ImplicitTransactions, false) { // @@ROWCOUNT outlives the inner scope, but the option does not
		text = "EXEC sp_executesql N'SET IMPLICIT_TRANSACTIONS OFF " + text + "'"
	}
	r, err := p.Server.Run(p.batchIn(roundtrip.RestoreRowCount, transaction, text, 0))
	return err == nil && r.Err() == nil, err
}

// Batch returns SQL that sets @@ROWCOUNT to this value and @@ERROR to 0.
func (n RowCount) Batch() string { return RowCountBatch(int64(n) - 1) }

// RowCountBatch is Batch for any number of rows.
func RowCountBatch(rows int64) string {
	if rows == 0 {
		return "DECLARE @n int SELECT @n = 1 WHERE 1 = 0"
	}
	return fmt.Sprintf("DECLARE @n int SELECT TOP (%d) @n = 1 FROM %s", rows, rowSource(rows))
}

// rowSource returns a FROM clause that yields at least the given number of rows without a table.
func rowSource(rows int64) string {
	source := "(VALUES (0)) t (n)"
	for room := uint64(1); room < uint64(rows); room *= 10 {
		source += fmt.Sprintf(" CROSS JOIN (VALUES (0), (0), (0), (0), (0), (0), (0), (0), (0), (0)) t%d (n)", room)
	}
	return source
}
