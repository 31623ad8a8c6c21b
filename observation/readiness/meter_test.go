package readiness

import (
	"testing"
	"time"
)

func TestCompetingKeysOutlastTheirClients(t *testing.T) {
	var m Meter
	for i, step := range []struct {
		sample Sample
		want   int
	}{
		{Sample{Keys: 5, ActiveKeys: 1, Demand: Demand{Edits: 3, Pins: 1}}, 1}, // holders keep their connections
		{Sample{Keys: 9, ActiveKeys: 1, Demand: Demand{Edits: 3}}, 6},
		{Sample{Keys: 9, ActiveKeys: 20}, 20},
		{Sample{}, 20},
	} {
		step.sample.At = time.Unix(int64(i+1), 0)
		m.Record(step.sample)
		if got := m.Use().CompetingKeys; got != step.want {
			t.Errorf("sample %d: %d keys, want %d", i, got, step.want)
		}
	}
}
