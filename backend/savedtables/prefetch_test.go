package savedtables

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestKnownTablesAreSavedInOneRoundTrip(t *testing.T) {
	_, e := embedded(t)
	for change, want := range map[string]int{
		"RETURN": 1,
		// A proof takes five round trips. The other changes are found by the step that they concern.
		"DELETE #t WHERE id = 1":                    1 + 5,
		"ALTER TABLE #t ADD more varchar(max) NULL": 3 + 5,
		"DROP TABLE #t":                             2,
		"INSERT #t SELECT a.* FROM #t a, #t b":      3 + 5,
		"EXEC ('DELETE #t') BEGIN TRAN":             2,
	} {
		s := connect(t, e, tds.V71)
		s.exec(fill("#t", 70))
		o := Options{Names: []string{"#T"}, Proved: s.mustSave(Options{}).Proof()}
		s.exec(change)
		s.requests = nil
		saved, err := s.save(o)
		if len(s.requests) != want {
			t.Errorf("%s: %d round trips, want %d", change, len(s.requests), want)
		}
		if strings.HasSuffix(change, "BEGIN TRAN") {
			wantFailure(t, err, Unsupported, "an open transaction")
			continue
		}
		if err != nil {
			t.Fatal(change, err)
		}
		rows := s.answer("IF OBJECT_ID('tempdb..#t') IS NOT NULL SELECT * FROM #t")
		s.restore(saved)
		if s.answer("IF OBJECT_ID('tempdb..#t') IS NOT NULL SELECT * FROM #t") != rows {
			t.Errorf("%s: the restored rows differ", change)
		}
	}
}
