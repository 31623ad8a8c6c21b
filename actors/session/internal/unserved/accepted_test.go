package unserved

import (
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

func TestAccepted(t *testing.T) {
	base := statement.LoginDefaults(true).WithLanguage("us_english")
	for _, tc := range []struct {
		before, text string
		sqlServer    bool
		want         string // the language afterwards, or "refused"
	}{
		{"", "SET DATEFORMAT dmy", true, ""},
		{"", "SET LANGUAGE Deutsch", true, "Deutsch"},
		{"", "SET LANGUAGE 'british ENGLISH'", true, "British"},
		{"", "SET LANGUAGE N'РУССКИЙ'", true, "русский"},
		{"", "SET LANGUAGE [Brazilian] SET DATEFIRST 3", true, "Português (Brasil)"},
		{"Added", "SET LANGUAGE Added SET DATEFIRST 3", true, "Added"},
		{"Added", "SET LANGUAGE English", false, "us_english"},
		{"", "SET LANGUAGE Deutsch", false, "refused"},
		{"", "SET LANGUAGE Klingon", true, "refused"},
		{"Deutsch", "SET LANGUAGE ''", true, "refused"},
		{"", "SET NOCOUNT ON SET RESULT_SET_CACHING OFF", true, "refused"},
	} {
		before := statement.Settings{}.WithLanguage(tc.before)
		v := statement.Judge{}.Batch(tds.AppendUTF16(nil, tc.text), true, before)
		got := "refused"
		if after, ok := Accepted(&v, &before, &base, tc.sqlServer); ok {
			got = after.Language()
		}
		if got != tc.want {
			t.Errorf("%q after %q: got %q, want %q", tc.text, tc.before, got, tc.want)
		}
	}
}
