package fleet

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/limits"
)

func TestStrangersInTheLedger(t *testing.T) {
	s := nonMemberDetector{After: time.Minute}
	start := time.Now()
	known := map[limits.Process]bool{"node-1#1": true}
	ledger := []limits.Session{"node-1#1/1", "other-1#7/1", "other-1#7/2", "crashed#5/1"}
	look := func(after time.Duration, want ...string) {
		t.Helper()
		if got := s.detect(ledger, known, start.Add(after)); !slices.Equal(got, want) {
			t.Errorf("after %s: %q, want %q", after, got, want)
		}
	}
	look(0)
	look(59 * time.Second)
	ledger = ledger[:3] // the crashed process is declared dead
	look(time.Minute, "other-1")
	known["other-1#7"] = true // other-1 becomes a gossip member
	look(2 * time.Minute)
	delete(known, "other-1#7")
	look(3 * time.Minute) // the waiting period starts again
	look(4*time.Minute, "other-1")
}
