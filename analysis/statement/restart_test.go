package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestReadRestart(t *testing.T) {
	type want struct{ flags, rest string }
	for text, w := range map[string]want{
		"SELECT 'ROLLBACK' -- ROLLBACK":                                {"", ""},
		"ROLLBACK":                                                     {"rolls back", "PRINT 0"},
		"; rollback work; INSERT t VALUES (1)":                         {"rolls back", "; PRINT 0 ; INSERT t VALUES (1)"},
		"IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRANSACTION":                {"rolls back", "IF @@TRANCOUNT > 0 PRINT 0 BEGIN TRANSACTION"},
		"if (@@trancount<>0) begin rollback tran; end":                 {"rolls back", "if (@@trancount<>0) begin PRINT 0 ; end"},
		"SET NOCOUNT ON IF XACT_STATE() != 0 ROLLBACK TRAN":            {"rolls back", "SET NOCOUNT ON IF XACT_STATE() != 0 PRINT 0"},
		"IF @@TRANCOUNT > 0 ROLLBACK TRAN /* a */ [b c] SELECT 1":      {"rolls back, named, any named", "IF @@TRANCOUNT > 0 PRINT 0 SELECT 1"},
		"ROLLBACK TRAN @name":                                          {"rolls back, named, any named", "PRINT 0"},
		"ROLLBACK TRAN THROW":                                          {"rolls back, named, any named", "PRINT 0"},
		"IF @@ERROR <> 0 ROLLBACK ELSE COMMIT":                         {"", "IF @@ERROR <> 0 PRINT 0 ELSE COMMIT"},
		"IF @@TRANCOUNT > 0 AND 1 = 0 ROLLBACK":                        {"", "IF @@TRANCOUNT > 0 AND 1 = 0 PRINT 0"},
		"IF @@TRANCOUNT > 1 ROLLBACK":                                  {"", "IF @@TRANCOUNT > 1 PRINT 0"},
		"COMMIT ROLLBACK TRAN s":                                       {"any named", "COMMIT PRINT 0"},
		"SET NOEXEC ON ROLLBACK SET NOEXEC OFF COMMIT":                 {"", "SET NOEXEC ON PRINT 0 SET NOEXEC OFF COMMIT"},
		"SET @n = NEXT VALUE FOR s ROLLBACK":                           {"", "SET @n = NEXT VALUE FOR s PRINT 0"},
		"ROLLBACK /* unterminated":                                     {"", ""},
		"BEGIN TRAN UPDATE t SET a = 1":                                {"begins", ""},
		"SET TRANSACTION ISOLATION LEVEL READ COMMITTED;BEGIN TRAN x1": {"begins", ""},
		"IF 1 = 1 BEGIN TRAN":                                          {"", ""},
		"BEGIN UPDATE t SET a = 1 END":                                 {"", ""},
		"IF":                                                           {"", ""},
		"":                                                             {"", ""},
	} {
		r := ReadRestart(toUTF16(text))
		var flags []string
		for i, set := range []bool{r.Begins, r.RollsBack, r.RollsBack && r.Named, r.AnyNamed} {
			if set {
				flags = append(flags, []string{"begins", "rolls back", "named", "any named"}[i])
			}
		}
		if got := (want{strings.Join(flags, ", "), strings.Join(strings.Fields(tds.DecodeUTF16(r.Rest)), " ")}); got != w {
			t.Errorf("%q: got %q, want %q", text, got, w)
		}
	}
}

func FuzzReadRestart(f *testing.F) {
	f.Add("IF @@TRANCOUNT > 0 BEGIN ROLLBACK TRAN [a] END SET NOCOUNT ON BEGIN TRAN")
	f.Fuzz(func(t *testing.T, text string) {
		utf16 := toUTF16(text)
		r := ReadRestart(utf16)
		if r.Rest != nil && len(r.Rest) != len(utf16) || r.RollsBack && (r.Rest == nil || r.Begins) {
			t.Errorf("%q: %+v", text, r)
		}
	})
}

func TestChangesKnownState(t *testing.T) {
	for text, want := range map[string]bool{
		"UPDATE t SET a = 1": false, "EXEC p": false, "EXEC (@sql)": false,
		"EXEC p SET DATEFIRST 3": true, "CREATE TABLE #t (a int)": true, "DROP TABLE #t": true, "USE other": true,
	} {
		if v := (Judge{Unseen: PinUnseen}).Batch(toUTF16(text), true, Settings{}); v.ChangesKnownState() != want {
			t.Errorf("%s: got %v", text, !want)
		}
	}
}
