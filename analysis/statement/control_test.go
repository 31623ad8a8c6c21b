package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestReadControlFindsRollbacks(t *testing.T) {
	type want struct{ flags, rest string }
	for text, w := range map[string]want{
		"SELECT 'ROLLBACK' -- ROLLBACK":                                {"", ""},
		"ROLLBACK":                                                     {"rolls back", "PRINT 0"},
		"; rollback work; INSERT t VALUES (1)":                         {"rolls back", "; PRINT 0 ; INSERT t VALUES (1)"},
		"IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRANSACTION":                {"rolls back", "IF @@TRANCOUNT > 0 PRINT 0 PRINT 0"},
		"if (@@trancount<>0) begin rollback tran; end":                 {"rolls back", "if (@@trancount<>0) begin PRINT 0 ; end"},
		"SET NOCOUNT ON IF XACT_STATE() != 0 ROLLBACK TRAN":            {"rolls back", "SET NOCOUNT ON IF XACT_STATE() != 0 PRINT 0"},
		"IF @@TRANCOUNT > 0 ROLLBACK TRAN /* a */ [b c] SELECT 1":      {"rolls back, named, any named", "IF @@TRANCOUNT > 0 PRINT 0 SELECT 1"},
		"ROLLBACK TRAN @name":                                          {"rolls back, named, any named", "PRINT 0"},
		"ROLLBACK TRAN THROW":                                          {"rolls back, named, any named", "PRINT 0"},
		"IF @@ERROR <> 0 ROLLBACK ELSE COMMIT":                         {"", "IF @@ERROR <> 0 PRINT 0 ELSE PRINT 0"},
		"IF @@TRANCOUNT > 0 AND 1 = 0 ROLLBACK":                        {"", "IF @@TRANCOUNT > 0 AND 1 = 0 PRINT 0"},
		"IF @@TRANCOUNT > 1 ROLLBACK":                                  {"", "IF @@TRANCOUNT > 1 PRINT 0"},
		"COMMIT ROLLBACK TRAN s":                                       {"any named", "PRINT 0 PRINT 0"},
		"SET NOEXEC ON ROLLBACK SET NOEXEC OFF COMMIT":                 {"", "SET NOEXEC ON PRINT 0 SET NOEXEC OFF PRINT 0"},
		"SET @n = NEXT VALUE FOR s ROLLBACK":                           {"", "SET @n = NEXT VALUE FOR s PRINT 0"},
		"ROLLBACK /* unterminated":                                     {"", ""},
		"BEGIN TRAN UPDATE t SET a = 1":                                {"", ""},
		"SET TRANSACTION ISOLATION LEVEL READ COMMITTED;BEGIN TRAN x1": {"", ""},
		"IF 1 = 1 BEGIN TRAN":                                          {"", ""},
		"BEGIN UPDATE t SET a = 1 END":                                 {"", ""},
		"ALTER DATABASE d SET OFFLINE WITH ROLLBACK IMMEDIATE":         {"", ""},
		"IF": {"", ""},
		"":   {"", ""},
	} {
		r := ReadControl(toUTF16(text))
		var flags []string
		for i, set := range []bool{r.RollsBack, r.RollsBack && r.Named, r.AnyNamed} {
			if set {
				flags = append(flags, []string{"rolls back", "named", "any named"}[i])
			}
		}
		if !r.HasRollback {
			r.Rest = nil
		}
		if got := (want{strings.Join(flags, ", "), strings.Join(strings.Fields(tds.DecodeUTF16(r.Rest)), " ")}); got != w {
			t.Errorf("%q: got %q, want %q", text, got, w)
		}
	}
}

// Every reader agrees on what tests for an open transaction.
func TestGuardedEnds(t *testing.T) {
	for guard, want := range map[string]bool{
		"IF @@TRANCOUNT>0": true, "if (@@trancount <> 0)": true, "IF @@TRANCOUNT >= 1": true, "IF (XACT_STATE()) != 0": true,
		"IF @@TRANCOUNT > 1": false, "IF @@TRANCOUNT > 0 AND 1 = 0": false, "IF @@TRANCOUNT > 0;": false, "IF @@TRANCOUNT": false,
	} {
		commit, rollback := toUTF16(guard+" COMMIT"), toUTF16(guard+" ROLLBACK TRAN")
		text, isText := ReadTransactionText(commit)
		batch, isBatch := ReadTransactionBatch(rollback)
		for i, got := range []bool{isText && text.Guarded, isBatch && batch.Guarded, ReadControl(commit).EndsWithCommit, ReadControl(rollback).RollsBack} {
			if got != want {
				t.Errorf("%s: reader %d answers %t", guard, i, got)
			}
		}
	}
	for _, text := range []string{"WHILE @@TRANCOUNT > 0 COMMIT", ";WHILE @@TRANCOUNT > 0 COMMIT", "IF (@@TRANCOUNT > 0 COMMIT", "IF @@TRANCOUNT > 0) COMMIT", "BEGIN; TRAN"} {
		if _, ok := ReadTransactionBatch(toUTF16(text)); ok {
			t.Errorf("%s is taken for a transaction manager request", text)
		}
	}
}

func TestTransactionTextsAllocateNothing(t *testing.T) {
	for _, text := range []string{"IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION", "BEGIN TRAN", "SELECT 1"} {
		utf16 := toUTF16(text)
		if n := testing.AllocsPerRun(10, func() { ReadTransactionText(utf16) }); n > 0 {
			t.Errorf("%s: %v allocations", text, n)
		}
	}
}

func FuzzReadControl(f *testing.F) {
	f.Add("IF @@TRANCOUNT > 0 BEGIN ROLLBACK TRAN [a] END SET NOCOUNT ON BEGIN TRAN")
	f.Fuzz(func(t *testing.T, text string) {
		utf16 := toUTF16(text)
		r := ReadControl(utf16)
		if len(r.Rest)%2 != 0 || r.RollsBack && !r.HasRollback || r.Named && !r.AnyNamed {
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
