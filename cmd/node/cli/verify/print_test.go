package verify

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgressContinuesDuringASlowCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		progress, stop := Printer{Out: &out}.Start()
		progress(Result{}, 1, 9)
		<-time.After(25 * time.Second)
		stop()
		if want := "1 of 9 checks done (10s)\n1 of 9 checks done (20s)\n"; out.String() != want {
			t.Errorf("got %q, want %q", &out, want)
		}
	})
}

func TestSummarySaysWhetherHeadBlockerHasPassed(t *testing.T) {
	const advice = ", so leave idle_blocker_timeout off"
	for _, tc := range []struct {
		result Result
		want   string
	}{
		{Result{ID: headBlocker, Status: Passed}, "passed"},
		{Result{ID: headBlocker, Status: Failed}, "failed" + advice},
		{Result{ID: headBlocker, Status: Skipped}, "skipped" + advice},
		{Result{ID: headBlocker, Status: Inconclusive}, "inconclusive" + advice},
		{Result{ID: "another", Status: Passed}, "skipped" + advice},
	} {
		var out strings.Builder
		results := []Result{tc.result}
		Printer{Out: &out}.Summary(Report{Results: results, Verdict: verdictOn(results)})
		if !strings.Contains(out.String(), "\nCheck head-blocker:  "+tc.want+"\n") {
			t.Errorf("want %q:\n%s", tc.want, &out)
		}
	}
}
