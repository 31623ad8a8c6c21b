package upgrade

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/cluster/lifecycle"
)

func TestDrainTimesOfAPreviousProcess(t *testing.T) {
	const s = time.Second
	for name, tc := range map[string]struct {
		order *drainRequest
		since time.Duration
		want  lifecycle.DrainTimes
	}{
		"the node stops": {nil, time.Hour, lifecycle.DrainTimes{Idle: 30 * s, Busy: 30 * s}},
		"no limit":       {&drainRequest{}, time.Hour, lifecycle.DrainTimes{Idle: 3 * s, Busy: 30 * s}},
		"long limit":     {&drainRequest{90 * s}, time.Hour, lifecycle.DrainTimes{Idle: 3 * s, Busy: 30 * s}},
		"short limit":    {&drainRequest{10 * s}, time.Hour, lifecycle.DrainTimes{Idle: 3 * s, Busy: 10 * s}},
		"just replaced":  {&drainRequest{10 * s}, 5 * s, lifecycle.DrainTimes{Idle: 25 * s, Busy: 25 * s}},
	} {
		if got := tc.order.times(30*s, tc.since); got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestEvictionFromAFormerServer(t *testing.T) {
	before, changed, after := time.Unix(1, 0), time.Unix(2, 0), time.Unix(3, 0)
	e, b := eviction{resident.FormerServers{"b": changed}, changed.Add(time.Minute)}, resident.Login{Bucket: "b"}
	for name, tc := range map[string]struct {
		client      resident.Client
		first, last bool
	}{
		"session pooling":     {resident.Client{Login: b, Leased: before, OnFormerServer: true}, true, true},
		"transaction pooling": {resident.Client{Login: b, Leased: before, Pooled: true, OnFormerServer: true}, false, true},
		"renamed host":        {resident.Client{Login: b, Leased: before}, false, false},
		"released":            {resident.Client{Login: b, Pooled: true}, false, false},
		"on the new server":   {resident.Client{Login: b, Leased: after}, false, false},
		"another bucket":      {resident.Client{Leased: before}, false, false},
	} {
		if first, last := e.mustDrain(tc.client, after), e.mustDrain(tc.client, e.deadline); first != tc.first || last != tc.last {
			t.Errorf("%s: drained at once: %v, at the deadline: %v", name, first, last)
		}
	}
}
