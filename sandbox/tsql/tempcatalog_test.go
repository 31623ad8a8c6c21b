package tsql

import (
	"fmt"
	"strings"
	"testing"
)

func TestOtherSessionsTempTables(t *testing.T) {
	e := testEngine(t)
	owner, other := testSession(t, e, 51), testSession(t, e, 52)
	const named = "CREATE TABLE #t (n int CONSTRAINT pk PRIMARY KEY)"
	const counts = "SELECT CONCAT(COUNT(*), ' ', COUNT(OBJECT_ID('tempdb..' + name))) FROM tempdb.sys.tables"
	run(t, owner, named)
	if got := valuesOf(t, other, counts); got != "1 0" {
		t.Errorf("tables that are listed and reachable: %s, want 1 0", got)
	}
	if got := run(t, other, named); !strings.Contains(got, "error 2714") {
		t.Errorf("a constraint name that is in use was not refused: %s", got)
	}
	for i := range 2 * maxOtherTemps {
		run(t, owner, fmt.Sprintf("CREATE TABLE #t%d (n int)", i))
	}
	if got, want := valuesOf(t, other, counts), fmt.Sprint(maxOtherTemps, " 0"); got != want {
		t.Errorf("tables that are listed and reachable: %s, want %s", got, want)
	}
	owner.Reset(false)
	if got := run(t, other, named); strings.Contains(got, "error") {
		t.Errorf("the name is still taken after a reset: %s", got)
	}
	other.Close()
	if got := valuesOf(t, owner, counts); got != "0 0" {
		t.Errorf("tables that are listed and reachable: %s, want none", got)
	}
}
