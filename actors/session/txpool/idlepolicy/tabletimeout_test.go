package idlepolicy

import (
	"testing"
	"time"
)

func TestSlowSavesGetMoreTime(t *testing.T) {
	var h TableHistory
	for _, want := range []time.Duration{2, 4, 8, 16, 32, 64, 64} {
		if got := h.Timeout(2 * time.Second); got != want*time.Second {
			t.Fatalf("%v, want %v", got, want*time.Second)
		}
		h.TimedOut(0)
		h.Saved()
	}
}
