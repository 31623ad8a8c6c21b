package query

import (
	"cmp"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Options returns the result of statement.ReadBackOf.
func (p Prober) Options(o statement.Options) (string, error) {
	return p.queryValue(roundtrip.ReadBackNarrow, statement.ReadBackOf(o))
}

// Marker is what the server reports about a #table that marks a point in a transaction.
type Marker struct {
	Exists, InTransaction bool
	Counters              []string // the last identity values of other #tables; "" if there is none
}

// Marker looks up a #table, and the identity counters of others, in a session with the given settings.
func (p Prober) Marker(name string, counted []string, s *statement.Settings, transaction uint64) (Marker, error) {
	id := func(table string) string {
		return "OBJECT_ID(" + sqlquote.Unicode("tempdb.."+sqlquote.Name(table)) + ")"
	}
	values := []string{"@n", id(name)}
	for _, table := range counted {
		values = append(values, "(SELECT CAST(last_value AS nvarchar(40)) FROM tempdb.sys.identity_columns WITH (NOLOCK) WHERE object_id = "+id(table)+")")
	}
	text := "DECLARE @n int SET @n = @@TRANCOUNT SELECT CONCAT(" + strings.Join(values, ", '|', ") + ")"
	answer, err := p.queryValueIn(roundtrip.ReadBackNarrow, transaction, withImplicitCommit(text, s))
	if err != nil {
		return Marker{}, err
	}
	fields := strings.Split(answer, "|")
	if len(fields) != len(values) {
		return Marker{}, fmt.Errorf("%w: no transaction count and object ID", tds.ErrNotScalar)
	}
	return Marker{Exists: fields[1] != "", InTransaction: fields[0] != "0", Counters: fields[2:]}, nil
}

// Confirms runs a storedcode.Confirmation, and reports whether it has succeeded.
func (p Prober) Confirms(confirmation string) (bool, error) {
	answer, err := p.queryValue(roundtrip.ReadBackNarrow, confirmation+" SELECT "+readonly.Unconfirmed)
	return err == nil && answer == "0", err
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
