package main

import (
	"slices"
	"testing"
)

func TestErrorsWhileTheServerIsAway(t *testing.T) {
	done := []Mark{mark(ServerAway, 0, 5, 15)}
	// back returns samples that recover after the given number of seconds.
	back := func(at float64) []Sample {
		return ramp(20, func(s float64) int {
			if s >= 5 && s < at {
				return 0
			}
			return 20
		})
	}
	there := []failure{{began: sec(4.8), at: sec(5.1)}, {began: sec(5.05), at: sec(5.2)}}
	for _, tc := range []struct {
		name     string
		failures []failure
		refused  int
		back     float64
		good     bool
	}{
		{"only of sessions at the server", there, 0, 15.5, true},
		{"one that came later", append(slices.Clone(there), failure{began: sec(7), at: sec(7.1)}), 0, 15.5, false},
		{"one that waited and got nothing", append(slices.Clone(there), failure{began: sec(4.8), at: sec(12)}), 0, 15.5, false},
		{"refused", there, 1, 15.5, false},
		{"slow to come back", there, 0, 17.5, false},
		{"never back", there, 0, 30, false},
	} {
		lines, missed := judgeServerOutages(back(tc.back), tc.failures, tc.refused, done, 20, sec(20))
		if len(lines) != 1 || (len(missed) == 0) != tc.good {
			t.Errorf("%s: %v, %v", tc.name, lines, missed)
		}
	}
}
