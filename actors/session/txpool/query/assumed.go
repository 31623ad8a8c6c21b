package query

import (
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Assumer is a Runner without a server. It returns the likely results of the node's queries in observe
// mode, which must not send them.
type Assumer interface {
	Runner
	// Value returns the result of a query that selects one value.
	Value(roundtrip.Kind) (string, error)
	// ReadBack resolves uncertain session state as Prober.ReadBack would, but without a query.
	ReadBack(*statement.State)
}
