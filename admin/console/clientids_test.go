package console

import (
	"testing"

	"sluice.internal/sluice.git/actors/actor"
)

func TestClientIDsOfAFleetDiffer(t *testing.T) {
	if got := ClientIDsAbove(false, 0); got != 100_000 {
		t.Errorf("a standalone node starts at %d", got)
	}
	for _, last := range []actor.ID{0, 1_100_000} { // a fresh start, and an upgrade from 0.5.0
		a, b := ClientIDsAbove(true, last), ClientIDsAbove(true, last)
		if a == b || a < 1e14 || a >= 1e15 {
			t.Errorf("after %d, two nodes start at %d and %d", last, a, b)
		}
		if got := ClientIDsAbove(true, a); got != a {
			t.Errorf("an upgrade continues at %d, not at %d", got, a)
		}
	}
}
