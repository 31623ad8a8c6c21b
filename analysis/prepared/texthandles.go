package prepared

import (
	"cmp"
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// TextHandle is a handle in the text of a batch: a number, at text[From:To].
type TextHandle struct {
	Number   int32
	From, To int
}

// TextHandles finds the handles that UTF-16LE text passes to sp_execute as numeric
// literals, as in EXEC sp_execute 536870913. It searches the text and the dynamic SQL
// that it executes, but never data values. A handle passed in any other way is not
// translated, and so is unknown to the server.
func TextHandles(text []byte) (all []TextHandle) {
	for c := range statement.ExecutedCalls(text) {
		if n, ok := parsePositiveInt(text[c.From:c.To]); ok && procOf(c.Name) == tds.ProcExecute {
			all = append(all, TextHandle{n, c.From, c.To})
		}
	}
	slices.SortFunc(all, func(a, b TextHandle) int { return cmp.Compare(a.From, b.From) })
	return all
}
