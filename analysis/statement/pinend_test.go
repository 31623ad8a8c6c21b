package statement

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// applyBatch runs a batch in a database without stored code.
func applyBatch(st *State, text string, o Outcome) {
	v := Judge{Code: newFakeCode()}.Batch(u16(text), true, st.Settings)
	st.Apply(&v, o)
}

func expectAfterProbe(t *testing.T, st *State, answer, wantPins string) {
	t.Helper()
	if !st.Readable() {
		t.Fatalf("no probe for %.200s", pinsOf(st))
	}
	if err := st.Recall(answer, time.Time{}); err != nil || pinsOf(st) != wantPins {
		t.Fatalf("pins %.200q, want %q; error: %v", pinsOf(st), wantPins, err)
	}
}

func TestProbeAsAnotherUserEndsNoPin(t *testing.T) {
	var st State
	applyBatch(&st, "CREATE TABLE #t (a int) EXECUTE AS USER = 'o''k' DELETE t REVERT", Outcome{Errors: true})
	if q := st.Question(); !strings.Contains(q, "USER_NAME() NOT IN (N'o''k')") {
		t.Error(q)
	}
	expectAfterProbe(t, &st, "1|0/", "temp_table #t, execute_as")
	applyBatch(&st, "REVERT", Outcome{})
	expectAfterProbe(t, &st, "1/", "")

	applyBatch(&st, "EXECUTE AS USER = 'u' WITH NO REVERT", Outcome{Errors: true})
	if st.Readable() {
		t.Error("NO REVERT is probed")
	}
}

func TestManyScratchTablesInOneTransaction(t *testing.T) {
	open := Outcome{WasOpen: true, IsOpen: true}
	for _, c := range []struct {
		hadTable, rollsBack, pinned bool
	}{{false, false, false}, {false, true, false}, {true, false, false}, {true, true, true}} {
		var st State
		if c.hadTable {
			applyBatch(&st, "CREATE TABLE #old (a int)", Outcome{})
			applyBatch(&st, "DROP TABLE #old", open)
		}
		for i := range 2*maxPins + 5 {
			applyBatch(&st, fmt.Sprintf("CREATE TABLE #t%d (a int) DROP TABLE #t%[1]d", i), open)
		}
		end := tds.TransMgr{Type: tds.TMCommit}
		if c.rollsBack {
			end.Type = tds.TMRollback
		}
		st.ApplyManager(&end, Outcome{WasOpen: true, RolledBack: c.rollsBack})
		if st.Pinned() != c.pinned || st.Readable() {
			t.Errorf("%+v: %.200s", c, pinsOf(&st))
		}
	}
}

func TestManyLocksEndWithTheLastRelease(t *testing.T) {
	const locks = maxPins + 50
	var st State
	for i := range locks {
		applyBatch(&st, fmt.Sprintf("EXEC sp_getapplock 'row %d', 'Exclusive', 'Session'", i), Outcome{})
	}
	for n, i := range rand.New(rand.NewPCG(1, 2)).Perm(locks) {
		applyBatch(&st, fmt.Sprintf("EXEC sp_releaseapplock 'row %d', 'Session'", i), Outcome{})
		if st.Pinned() != (n+1 < locks) {
			t.Fatalf("after %d releases: %.200s", n+1, pinsOf(&st))
		}
	}
}

func TestUncertainPinsDoNotAccumulate(t *testing.T) {
	var st State
	applyBatch(&st, "CREATE TABLE #kept (a int)", Outcome{})
	applyBatch(&st, repeated(maxUncertainPins, "CREATE TABLE #t%d (a int)"), Outcome{Errors: true})
	expectAfterProbe(t, &st, strings.Repeat("1|", maxUncertainPins-1)+"1/", "temp_table #kept")
}

func TestRollbackKeepsAnOlderTable(t *testing.T) {
	for _, text := range []string{"DROP TABLE #t CREATE TABLE #t (b int)", "IF OBJECT_ID('tempdb..#t') IS NULL CREATE TABLE #t (a int)"} {
		var st State
		applyBatch(&st, "CREATE TABLE #t (a int)", Outcome{})
		applyBatch(&st, text, Outcome{WasOpen: true, IsOpen: true})
		applyBatch(&st, "ROLLBACK", Outcome{WasOpen: true, RolledBack: true})
		expectAfterProbe(t, &st, "0/", "temp_table #t")
	}
}

func TestLongStatementsLeaveNoPin(t *testing.T) {
	create := repeated(40, "CREATE TABLE #t%d (a int)")
	for text, want := range map[string]string{
		create + "DROP TABLE " + repeated(39, "#t%d,") + "#t39":                                                                       "",
		create + "DROP TABLE IF EXISTS " + repeated(38, "tempdb.dbo.#t%d,") + "#t39":                                                  "temp_table #t38",
		"ALTER TABLE t ADD " + repeated(2, "FOREIGN KEY (a%d) REFERENCES u ON DELETE SET NULL,") + repeated(20, "c%d int,") + "z int": "",
		"EXEC sp_rename @old, @new":         "",
		"EXEC tempdb..sp_rename @old, @new": "temp_table",
	} {
		whole := batch(text)
		streamed := inParts(Judge{}.NewScan(BatchText, Settings{}), BatchText, u16(text), 30, rand.New(rand.NewPCG(1, 2)))
		if got := formatVerdict(&whole, 0); got != want || !sameVerdict(&whole, &streamed) {
			t.Errorf("%s: %q, streamed %q, want %q", text, got, formatVerdict(&streamed, 0), want)
		}
	}
}

func TestLongExecutedLiteralsAreAnalyzed(t *testing.T) {
	rows := repeated(1000, "INSERT t VALUES (%d, 'it''s', '')")
	j := Judge{Code: newFakeCode()}
	random := rand.New(rand.NewPCG(1, 2))
	for _, body := range []string{rows, `EXEC ("` + rows + `")`, rows + "SELECT 'x' a INTO ##t", "SET CONTEXT_INFO 0x01 " + rows + "EXEC p 'x'", "EXEC (" + sqlquote.String(rows+"DBCC TRACEON (1)") + ")"} {
		for _, form := range []string{"EXEC (%s)", "sp_executesql %s", "IF @a = 1 EXEC @r = db.sys.sp_executesql @stmt = %s, N'@p ntext', %[1]s", "PRINT %s EXEC (%[1]s) EXEC (%[1]s)"} {
			text := u16(fmt.Sprintf(form, sqlquote.Unicode(body)))
			want := j.Batch(text, true, Settings{})
			for _, size := range []int{300, 40_000} {
				if got := inParts(j.NewScan(BatchText, Settings{}), BatchText, text, size, random); !sameVerdict(&got, &want) {
					t.Errorf("%s in parts of %d: %q, want %q", form, size, formatVerdict(&got, ^Effects(0)), formatVerdict(&want, ^Effects(0)))
				}
			}
		}
	}
}

// A call that changes nothing for one client may change the context of another.
func TestRepeatedContextCallIsNotCached(t *testing.T) {
	j := Judge{Texts: NewTexts()}
	text := u16("EXEC sp_set_session_context N'tenant', 1")
	var first Settings
	for range 5 {
		first = j.Batch(text, true, first).Settings
	}
	if second := j.Batch(text, true, Settings{}).Settings; second != first {
		t.Errorf("context %q, want %q", second.keys, first.keys)
	}
}
