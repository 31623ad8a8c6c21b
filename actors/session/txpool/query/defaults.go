package query

import (
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// HasHiddenDefault asks whether any of the compared columns has a default whose text the session may not read. SQL Server
// lists such a default with a NULL definition ("Metadata visibility configuration"). After an error, the result is true.
func (p Prober) HasHiddenDefault(c *statement.SPIDComparison, s *statement.Settings, transaction uint64) (bool, error) {
	text := "SELECT SIGN(COUNT(*)) FROM sys.default_constraints k JOIN sys.objects o ON o.object_id = k.parent_object_id" +
		" JOIN sys.columns c ON c.object_id = k.parent_object_id AND c.column_id = k.parent_column_id WHERE k.definition IS NULL"
	if !c.Incomplete {
		text += " AND o.name IN " + nameList(c.Tables) + " AND c.name IN " + nameList(c.Columns)
	}
	answer, err := p.queryValueIn(roundtrip.HiddenDefaults, transaction, withImplicitCommit(text, s))
	if err == nil && answer != "0" && answer != "1" {
		err = tds.ErrNotScalar
	}
	return answer != "0", err
}

func nameList(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = sqlquote.Unicode(name)
	}
	return "(" + strings.Join(quoted, ", ") + ")"
}
