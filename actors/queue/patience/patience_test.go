package patience

import (
	"fmt"
	"testing"
	"time"
)

func at(seconds float64) time.Time {
	return time.Unix(1e9, 0).Add(time.Duration(seconds * float64(time.Second)))
}

func waiter(user string, since float64) Wait { return Wait{Source{User: user}, at(since)} }

// waste adds a client that gives up after 10 s, just after its turn.
func waste(e *Estimator, user string, ended float64) {
	e.Served(waiter(user, ended-10))
	e.Wasted(waiter(user, ended-10), at(ended-0.1), at(ended))
}

func TestWhatConfirmsATimeout(t *testing.T) {
	for name, tt := range map[string]struct {
		second     func(*Estimator) // follows a wasted turn of the user "a"
		own, other bool
	}{
		"the same source":    {func(e *Estimator) { waste(e, "a", 21) }, true, false},
		"another source":     {func(e *Estimator) { waste(e, "b", 21) }, true, true},
		"a crash":            {func(e *Estimator) { waste(e, "a", 20.1) }, false, false},
		"the same client":    {func(e *Estimator) { waste(e, "a", 30) }, false, false},
		"a cancel in line":   {func(e *Estimator) { e.Left(waiter("a", 11), at(21)) }, false, false},
		"a slow statement":   {func(e *Estimator) { e.Wasted(waiter("a", 11), at(12), at(21)) }, false, false},
		"at a different age": {func(e *Estimator) { e.Wasted(waiter("a", 16), at(21), at(21)) }, false, false},
	} {
		var e Estimator
		e.Answered(time.Second)
		waste(&e, "a", 20)
		tt.second(&e)
		e.Review(1, at(22))
		if own, other := e.Late(waiter("a", 12.5), at(22)), e.Late(waiter("c", 12.5), at(22)); own != tt.own || other != tt.other {
			t.Errorf("%s: late in the same source: %t, in another: %t", name, own, other)
		}
	}
}

func TestOnlyWaitersNearTheTimeoutAreLate(t *testing.T) {
	var e Estimator
	for _, took := range []time.Duration{time.Second, time.Minute, time.Second} {
		e.Answered(took)
	}
	waste(&e, "a", 20)
	waste(&e, "a", 21)
	e.Review(1, at(21))
	for age, want := range map[float64]bool{0: false, 8.8: false, 9.1: true, 10.5: true, 11.1: false} {
		if got := e.Late(waiter("a", 21-age), at(21)); got != want {
			t.Errorf("late at %v s: %t", age, got)
		}
	}
	if !e.Review(1, at(27)) || e.Active() || e.Review(1, at(28)) {
		t.Error("without further losses, the queue must be reordered once more and then left alone")
	}
}

func TestEvidenceIsBoundedAndExpires(t *testing.T) {
	var e Estimator
	for i := range 3 * maxSources {
		e.Wasted(waiter(fmt.Sprint(i), float64(-i)), at(1), at(1))
	}
	if len(e.bySource) > maxSources || len(e.common) > maxTimeouts {
		t.Errorf("%d sources and %d common timeouts", len(e.bySource), len(e.common))
	}
	e.Review(1, at(3*maxSources))
	if len(e.bySource) > 0 || len(e.common) > 0 {
		t.Errorf("%d sources and %d common timeouts remain", len(e.bySource), len(e.common))
	}
}
