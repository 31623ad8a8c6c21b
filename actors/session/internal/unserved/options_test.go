package unserved

import (
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

func TestOptionChangeOf(t *testing.T) {
	base := statement.LoginDefaults(true).WithDatabase("app")
	analyze := func(text string, s statement.Settings) *statement.Verdict {
		return new(statement.Judge{}.Batch(tds.AppendUTF16(nil, text), true, s))
	}
	for _, tc := range []struct {
		before, text string
		want         OptionChange
	}{
		{"", "SET DATEFORMAT dmy", Applies},
		{"", "set textsize 64512; SET NOCOUNT, XACT_ABORT ON /* c */ SET LOCK_TIMEOUT -1;", Applies},
		{"", "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", Applies},
		{"", "SET LANGUAGE 'Deutsch'", Applies},
		{"", "SET CONTEXT_INFO 0x01", Applies},
		{"", "SET STATISTICS IO ON", Applies},
		{"", "SET DATEFIRST 3 SET ROWCOUNT 0 SET NOEXEC OFF USE [APP]", Applies},
		{"", "USE app", Applies},
		{"", "SET DATEFIRST 3 SET ROWCOUNT 5", Applies},
		{"SET ROWCOUNT 5", "SET ROWCOUNT 0", Applies},

		{"", "USE other", Redirects},
		{"USE other", "USE app", Redirects},
		{"", "SET NOEXEC ON", Redirects},
		{"", "SET PARSEONLY ON", Redirects},
		{"", "SET SHOWPLAN_XML ON", Redirects},
		{"SET FMTONLY ON", "SET FMTONLY OFF", Redirects},

		{"", "SET IDENTITY_INSERT dbo.t ON", Unrestorable},
		{"SET IDENTITY_INSERT t ON", "SET IDENTITY_INSERT t OFF", Unrestorable},
		{"", "SET STATISTICS XML ON", Unrestorable},
		{"", "SET DATEFIRST 9", Unrestorable},
		{"", "SET UNHEARD_OF ON", Unrestorable},

		{"", "SET ROWCOUNT 0", NoChange},
		{"SET ROWCOUNT 5", "SET ROWCOUNT 5", NoChange},
		{"", "SET IDENTITY_INSERT t OFF", NoChange},
		{"", "SET DATEFORMAT dmy SELECT 1", NoChange},
		{"", "SET DATEFORMAT dmy; add_stock", NoChange},
		{"", "USE other EXEC p", NoChange},
		{"", "IF 1 = 1 SET DATEFORMAT dmy", NoChange},
		{"", "SET DATEFORMAT dmy SET @a = 1", NoChange},
		{"", "SET DATEFORMAT dmy (SELECT 1)", NoChange},
		{"", "SET DATEFORMAT dmy /*", NoChange},
		{"", "", NoChange},
	} {
		before := analyze(tc.before, statement.Settings{})
		if got := OptionChangeOf(tds.AppendUTF16(nil, tc.text), analyze(tc.text, before.Settings), base, before.Pins()); got != tc.want {
			t.Errorf("%q after %q: got %d, want %d", tc.text, tc.before, got, tc.want)
		}
	}
}
