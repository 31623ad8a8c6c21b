package agreement

import (
	"slices"
	"strconv"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestOnlyTheLatestRemovedBucketsAreRemembered(t *testing.T) {
	var s Servers
	before, after := configs.EffectiveBucket{ID: "back", Host: "old"}, configs.EffectiveBucket{ID: "back", Host: "new"}
	s.Track(before)
	s.Remove(before.ID)
	s.Track(after)
	for i := range 2 * maxRemoved {
		s.Track(configs.EffectiveBucket{ID: strconv.Itoa(i)})
		s.Remove(strconv.Itoa(i))
	}
	if len(s.byID) != 1+maxRemoved {
		t.Errorf("%d buckets are remembered, want %d", len(s.byID), 1+maxRemoved)
	}
	got := s.withLoginData(map[string]Server{after.ID: serverOf(after)})[after.ID]
	if !slices.Equal(got.Former, []uint64{serverOf(before).Host}) {
		t.Errorf("the bucket that was added again has the former hosts %v", got.Former)
	}
}
