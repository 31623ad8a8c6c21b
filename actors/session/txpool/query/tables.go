package query

import (
	"cmp"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Options returns the result of statement.ReadBackOf.
func (p Prober) Options(o statement.Options) (string, error) {
	return p.queryValue(roundtrip.ReadBackNarrow, statement.ReadBackOf(o))
}

// TableExists reports whether a session with the given settings has a #table, and whether a transaction is open.
func (p Prober) TableExists(name string, s *statement.Settings, transaction uint64) (exists, open bool, err error) {
	text := "DECLARE @n int SET @n = @@TRANCOUNT SELECT CONCAT(@n, '|', OBJECT_ID(" + sqlquote.Unicode("tempdb.."+sqlquote.Name(name)) + "))"
	answer, err := p.queryValueIn(roundtrip.ReadBackNarrow, transaction, withImplicitCommit(text, s))
	count, id, ok := strings.Cut(answer, "|")
	if err == nil && !ok {
		err = fmt.Errorf("%w: no transaction count and object ID", tds.ErrNotScalar)
	}
	return id != "", count != "0", err
}

// DropTable drops a #table in a session with the given settings, outside a transaction.
func (p Prober) DropTable(name string, s *statement.Settings) error {
	return p.Exec(roundtrip.DropTrialTables, withImplicitCommit("DROP TABLE "+sqlquote.Name(name), s))
}

// Exec runs a batch that returns no rows, outside a transaction.
func (p Prober) Exec(kind roundtrip.Kind, text string) error {
	r, err := p.run(kind, text, 0)
	if err = cmp.Or(err, r.Err()); err == nil && r.Failed {
		return tds.ErrNotScalar
	}
	return err
}
