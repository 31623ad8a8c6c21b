package command

import (
	"slices"
	"testing"
)

func TestHeapGrowsWithTheRateOfAllocation(t *testing.T) {
	const mi = 1 << 20
	for _, tt := range []struct {
		name            string
		live, perSecond uint64
		want            int
	}{
		{"a small heap", 4 * mi, 0, 100},
		{"many idle clients", 20 * mi, 0, 20},
		{"some of them call", 20 * mi, mi, 50},
		{"few busy clients", 2 * mi, 20 * mi, 400},
		{"before the first collection", 0, 0, 100},
		{"very many", 1000 * mi, 0, 10},
		{"a few of them busy", 1000 * mi, 2 * mi, 25},
		{"a storm of logins", 1000 * mi, 300 * mi, 100},
	} {
		if got := gcPercent(tt.live, tt.perSecond); got != tt.want {
			t.Errorf("%s: %d %%, not %d", tt.name, got, tt.want)
		}
	}
}

func TestMemoryGoesBackOnceAfterABusyTime(t *testing.T) {
	p := gcPacer{percent: defaultGCPercent, peakPercent: defaultGCPercent}
	var calm []int
	for i, want := range []int{100, 10, 10, 10, 10, 10, 11, 11, 10, 10, 40, 40, 12, 12, 12, 12} {
		if now := p.step(want); now {
			calm = append(calm, i)
		}
	}
	if want := []int{5}; !slices.Equal(calm, want) {
		t.Errorf("memory goes back in seconds %v, not %v", calm, want)
	}
	for range releaseIntervalSeconds {
		if now := p.step(12); now {
			calm = append(calm, 0)
		}
	}
	if len(calm) != 2 {
		t.Errorf("memory went back %d times after two busy times", len(calm))
	}
}

// A node with a burst every few seconds does not scan its whole heap after each one.
func TestMemoryGoesBackOnceAMinute(t *testing.T) {
	p, calm := gcPacer{percent: defaultGCPercent, peakPercent: defaultGCPercent}, 0
	for second := range 10 * releaseIntervalSeconds {
		want := 10
		if second%5 == 0 {
			want = 25
		}
		if now := p.step(want); now {
			calm++
		}
	}
	if calm > 10 {
		t.Errorf("%d times in ten minutes", calm)
	}
}

func TestGrowingHeapIsNotTakenForCalm(t *testing.T) {
	p := gcPacer{percent: defaultGCPercent, peakPercent: defaultGCPercent}
	for second, want := range []int{400, 400, 100, 100, 100} {
		if calm := p.step(want); calm || p.percent != want {
			t.Errorf("second %d: %d%%, want %d%%; calm: %v", second, p.percent, want, calm)
		}
	}
}

func TestSlowCollectionsAreSpacedOut(t *testing.T) {
	for _, tt := range []struct {
		name    string
		cycles  uint64
		seconds float64
		want    int // seconds at Go's default
	}{
		{"quick", 1, 0.01, 0},
		{"slow", 1, 1, 50},
		{"several", 4, 2, 25},
		{"a suspended process", 1, 3600, maxGCIntervalSeconds},
	} {
		b, got := gcBudget{cycles: 7, seconds: 3}, 0
		for range 1000 {
			b.step(7+tt.cycles, 3+tt.seconds)
			if b.allow(minGCPercent) == defaultGCPercent {
				got++
			}
			if b.allow(maxOverloadGCPercent) != maxOverloadGCPercent {
				t.Fatalf("%s: a higher percentage was lowered", tt.name)
			}
		}
		if got != tt.want {
			t.Errorf("%s: %d s, want %d", tt.name, got, tt.want)
		}
	}
}
