package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestAssume(t *testing.T) {
	const (
		create = "CREATE TABLE #t (a int)"
		drop   = "IF OBJECT_ID('tempdb..#t') IS NOT NULL DROP TABLE #t"
		lock   = "EXEC sp_getapplock 'a', 'Shared', 'Session'"
		unlock = "EXEC sp_releaseapplock 'a', 'Session'"
	)
	for batches, want := range map[string]Reason{
		create + "|" + drop:                             NoReason,
		drop + " " + create + "|" + drop + " " + create: TempTable,
		"IF 1 = 1 " + create:                            TempTable,
		lock + "|" + lock + "|" + unlock:                AppLock,
		"WHILE 1 = 1 " + lock + "|" + unlock:            NoReason,
		"IF 1 = 1 SET LOCK_TIMEOUT 5":                   NoReason,
		"SET SHOWPLAN_ALL ON":                           SetOption,
	} {
		var st State
		for text := range strings.SplitSeq(batches, "|") {
			v := Judge{}.Batch(tds.AppendUTF16(nil, text), true, st.Settings)
			st.Assume(&v, Outcome{Errors: true})
		}
		got := NoReason
		for _, p := range st.pins {
			if p.Reason != SetOption || !hasNamed(st.Settings.unknown&readableOptions, p.Name) { // a probe would end the other pins
				got = p.Reason
			}
		}
		if got != want {
			t.Errorf("%s: %s, want %s", batches, got, want)
		}
	}
}
