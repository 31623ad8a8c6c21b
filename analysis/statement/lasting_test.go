package statement

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

// On servers where a SET outlives its scope, it becomes one of the client's settings. Elsewhere it is
// undone.
func TestLastingSettings(t *testing.T) {
	for _, text := range []string{
		"EXEC sp_executesql N'SET ROWCOUNT 2'", "EXEC (N'SET ROWCOUNT 2')", "EXEC sp_executesql N'EXEC (N''SET ROWCOUNT 2'')'",
	} {
		utf16 := tds.AppendUTF16(nil, text)
		for _, lasting := range []bool{false, true} {
			v := Judge{Lasting: true, LastingInside: lasting}.Batch(utf16, true, Settings{})
			if got := v.Changes().Has(RowCount); got != lasting {
				t.Errorf("%s: lasting %v: %v", text, lasting, got)
			}
		}
	}
	prepared := tds.AppendUTF16(nil, "SET ROWCOUNT 2 SELECT n FROM t")
	for _, lasting := range []bool{false, true} {
		v := Judge{Lasting: lasting}.Text(prepared, true, Settings{})
		if got := v.Settings != (Settings{}); got != lasting {
			t.Errorf("a prepared statement: lasting %v: %v", lasting, got)
		}
		call := executeSQL("SET ROWCOUNT 2 SELECT n FROM t", "")
		v = Judge{Lasting: lasting, Version: tds.V74}.RPC(call, true, Settings{})
		if got := v.Changes().Has(RowCount); got != lasting {
			t.Errorf("sp_executesql of a driver: lasting %v: %v", lasting, got)
		}
	}
}
