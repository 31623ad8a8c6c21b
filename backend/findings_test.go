package backend

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestIncompleteResetCheckIsRepeatedSoonButNotForeverAtThatPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fs findings
		// checks logs in every second, and returns how many of those logins ran a check with the given result.
		checks := func(seconds int, result finding) (n int) {
			for range seconds {
				<-time.After(time.Second)
				if _, finish, _ := fs.claim(t.Context(), serverKind{}, "u"); finish != nil {
					finish(new(result))
					n++
				}
			}
			return n
		}
		failed := finding{ResetCheck: ResetCheck{Failure: "error 701"}, incomplete: true}
		if n := checks(60, failed); n != 60 {
			t.Errorf("%d checks in the first minute, want 60", n)
		}
		checks(3600, failed)
		if n := checks(3600, failed); n != 240 {
			t.Errorf("%d checks in a later hour, want 240", n)
		}
		fs.forget()
		failed.took = 5 * time.Second
		if n := checks(60, failed); n != 12 {
			t.Errorf("%d slow checks in a minute, want 12", n)
		}
	})
}
