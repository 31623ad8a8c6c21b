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
