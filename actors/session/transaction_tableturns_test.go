package session

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// Each save needs 1.4 MB while it runs, and together they would exceed the budget.
func TestSavesThatBeginTogetherSucceedInTurn(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const digits = "(VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9))"
		r := startTables(t, tds.V71, 3)
		r.srv.TableMemory.SetLimit(3 << 20)
		exports := r.server.SetRequestFault(sandbox.RequestFault{Block: true, Match: func(sql string) bool { return strings.HasPrefix(sql, "SELECT * FROM [#big]") }})
		clients := []*tdstest.Client{r.c, r.other, r.connect(credentialsFor(tds.V71))}
		for _, c := range clients {
			query(t, c, "SELECT REPLICATE('x', 7000) AS filler INTO #big FROM "+digits+" AS a (n), "+digits+" AS b (n)")
		}
		const step = 250 * time.Millisecond
		for waited := time.Duration(0); exports.Requests() == 0 && waited < 2*idlepolicy.QuietHold; waited += step {
			pause(step)
		}
		pause(time.Second)
		if n, why := exports.Requests(), r.whyPinned(); n != 1 || strings.Count(why, "the memory of other saves") != 2 {
			t.Errorf("%d exports have begun; %s", n, why)
		}
		exports.Release()
		pause(time.Second)
		r.expectCounts(3, 3, 0)
		if failures := r.tableStats().Failures(); len(failures) > 0 || exports.Requests() > len(clients) {
			t.Errorf("%d exports, and the failures %v", exports.Requests(), failures)
		}
		for _, c := range clients {
			expectTrue(t, c, "(SELECT SUM(LEN(filler)) FROM #big) = 700000")
		}
	})
}
