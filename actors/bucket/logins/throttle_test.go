package logins

import (
	"fmt"
	"testing"
	"time"

	"sluice.internal/sluice.git/auth/throttle"
)

func attempt(user, password, from string) Attempt {
	id, _ := pooledLogin(user, password)
	return Attempt{id, from}
}

func TestSamePasswordBacksOff(t *testing.T) {
	th, a, now := NewThrottle(), attempt("app", "wrong", "10.0.0.1"), epoch
	for i := range maxPerPassword {
		if th.Throttled(a, now) {
			t.Fatalf("throttled after %d failures", i)
		}
		th.Started(a, now)
		th.Refused(a, now)
	}
	if !th.Throttled(attempt("app", "wrong", "10.0.0.2"), now) || th.Throttled(attempt("app", "other", "10.0.0.1"), now) {
		t.Error("failures are not counted by password")
	}
	for _, seconds := range []time.Duration{1, 2, 4, 8, 16, 16} {
		now = now.Add(seconds * time.Second)
		if !th.Throttled(a, now.Add(-1)) || th.Throttled(a, now) {
			t.Fatalf("the back-off is not %d seconds", seconds)
		}
		th.Started(a, now)
		if !th.Throttled(a, now) {
			t.Fatal("a second attempt passes while the first is in progress")
		}
		th.Refused(a, now)
	}
	now = now.Add(throttle.MaxBackoff + throttle.CountTTL + 1)
	th.Expire(now)
	th.Refused(a, now)
	if th.Throttled(a, now) {
		t.Error("the count did not start over")
	}
}

func TestSpellingsOfAUserAreOne(t *testing.T) {
	th := NewThrottle()
	th.Configure(2, time.Hour)
	th.Refused(attempt("app", "1", "10.0.0.1"), epoch)
	if th.Throttled(attempt("app", "3", "10.0.0.1"), epoch) {
		t.Fatal("throttled after one wrong password")
	}
	th.Refused(attempt("APP ", "2", "10.0.0.1"), epoch)
	if !th.Throttled(attempt("App", "3", "10.0.0.1"), epoch) {
		t.Error("two wrong passwords of one user count for two users")
	}
	if th.Throttled(attempt("app", "3", "10.0.0.2"), epoch) || th.Throttled(attempt("other", "3", "10.0.0.1"), epoch) {
		t.Error("another address or user is throttled")
	}
}

func TestRepeatedPasswordCountsOnceAgainstOthers(t *testing.T) {
	const limit = 3
	th, stale := NewThrottle(), attempt("app", "stale", "10.0.0.1")
	th.Configure(limit, time.Hour)
	for range limit {
		th.Started(stale, epoch)
		th.Refused(stale, epoch)
	}
	if !th.Throttled(stale, epoch) || th.Throttled(attempt("app", "right", "10.0.0.1"), epoch) {
		t.Error("the repetitions do not throttle exactly their own password")
	}
	th.Refused(attempt("app", "1", "10.0.0.1"), epoch)
	th.Refused(attempt("app", "2", "10.0.0.1"), epoch)
	if !th.Throttled(attempt("app", "3", "10.0.0.1"), epoch) {
		t.Error("the repeated password does not count at all")
	}
}

func TestAcceptedPasswordIsExempt(t *testing.T) {
	right, wrong := attempt("app", "right", "10.0.0.1"), attempt("app", "wrong", "10.0.0.1")
	for name, tt := range map[string]struct {
		then      func(*Throttle)
		throttled bool
	}{
		"recently accepted": {func(th *Throttle) { th.Expire(epoch.Add(time.Second - 1)) }, false},
		"expired":           {func(th *Throttle) { th.Expire(epoch.Add(time.Second)) }, true},
		"refused since":     {func(th *Throttle) { th.Refused(right, epoch) }, true},
	} {
		th := NewThrottle()
		th.Configure(1, time.Second)
		th.Accepted(right, epoch)
		th.Refused(wrong, epoch)
		tt.then(th)
		if got := th.Throttled(right, epoch); got != tt.throttled {
			t.Errorf("%s: throttled: %v", name, got)
		}
		th.Accepted(right, epoch)
		if th.Throttled(wrong, epoch) {
			t.Errorf("%s: a successful login does not reset the count", name)
		}
	}
}

func TestThrottleIsBounded(t *testing.T) {
	th := NewThrottle()
	th.Configure(1, time.Hour)
	for i := range maxGroups + 3 {
		th.Refused(attempt("app", fmt.Sprint("wrong", i), fmt.Sprint(i)), epoch)
		th.Accepted(attempt("app", fmt.Sprint("right", i), ""), epoch)
	}
	if len(th.failures) != maxGroups || len(th.guesses) != maxGroups || len(th.acceptedAt) != maxGroups {
		t.Errorf("%d groups with failures, %d exempt passwords", len(th.failures), len(th.acceptedAt))
	}
}
