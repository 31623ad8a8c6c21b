package status

import (
	"maps"
	"testing"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
)

func TestAuditFindsWhatLasts(t *testing.T) {
	t.Parallel()
	known := func(id actor.ID) bool { return id < 100 }
	sound := auditSnapshots{known: known, buckets: []bucket.Info{{Bucket: "b1", Open: 1, Leases: []bucket.LeaseInfo{{Session: 7}}}}}
	faulty := auditSnapshots{
		known: known, lost: []session.Lost{{ID: 9, Bucket: "b1"}},
		buckets: []bucket.Info{
			{Bucket: "b1", Unaccounted: 2, Leases: []bucket.LeaseInfo{{Session: 7}, {Session: 100}}},
			{Bucket: "b2", Unaccounted: -1},
		},
	}
	all := map[difference]int{
		{SlotWithoutConnection, "b1", 0}: 2, {ConnectionWithoutSlot, "b2", 0}: 1,
		{ConnectionWithoutClient, "b1", 100}: 1, {ActorWithoutSocket, "b1", 9}: 1,
	}
	none := map[difference]int{}
	var a audit
	for i, step := range []struct {
		now  auditSnapshots
		want map[difference]int
	}{
		{sound, none}, {faulty, none}, {sound, none}, // a transient difference is not reported
		{faulty, none}, {faulty, all}, {faulty, none}, // a persistent difference is reported once
		{sound, none}, {faulty, none}, {faulty, all}, // a difference is reported again when it recurs
	} {
		if got := a.newPersistent(step.now.differences()); !maps.Equal(got, step.want) {
			t.Errorf("audit %d: %v, want %v", i, got, step.want)
		}
	}
}
