package query

import (
	"cmp"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Options returns the result of statement.ReadBackOf.
func (p Prober) Options(o statement.Options) (string, error) {
	return p.queryValue(roundtrip.ReadBackNarrow, statement.ReadBackOf(o))
}

// Exec runs a batch that returns no rows, outside a transaction.
func (p Prober) Exec(kind roundtrip.Kind, text string) error {
	r, err := p.run(kind, text, 0)
	if err = cmp.Or(err, r.Err()); err == nil && r.Failed {
		return tds.ErrNotScalar
	}
	return err
}
