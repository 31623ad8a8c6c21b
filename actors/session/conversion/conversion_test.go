package conversion

import "testing"

func TestDecide(t *testing.T) {
	share := func(c Count, limit int, rules uint64) Share { return Share{c, limit, rules} }
	own := share(Count{Affected: 10, Kept: 2, Holding: 3, Sharing: 100}, 30, 1)
	for name, tc := range map[string]struct {
		others  []Share
		reserve int
		want    Verdict
		fits    bool
	}{
		"one node":       {nil, 0, Verdict{Affected: 10, Held: 5, Needed: 15, Limit: 30, Settled: true}, true},
		"a full reserve": {nil, 16, Verdict{Affected: 10, Held: 5, Needed: 31, Limit: 30, Settled: true}, false},
		"a fleet that just fits": {
			[]Share{share(Count{Affected: 9, Holding: 4, Sharing: 100}, 30, 1)},
			0,
			Verdict{Affected: 19, Held: 9, Needed: 30, Limit: 30, Settled: true},
			true,
		},
		"another node's pins": {
			[]Share{share(Count{Holding: 14}, 30, 1)}, 0, Verdict{Affected: 10, Held: 19, Needed: 31, Limit: 30, Settled: true}, false,
		},
		"a node with other routes":  {[]Share{share(Count{Sharing: 20}, 30, 2)}, 0, Verdict{Affected: 30, Held: 5, Needed: 38, Limit: 30}, false},
		"a node with a lower limit": {[]Share{share(Count{}, 5, 1)}, 0, Verdict{Affected: 10, Held: 5, Needed: 16, Limit: 5}, false},
	} {
		if got := Decide(own, tc.others, tc.reserve); got != tc.want || got.Fits() != tc.fits {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}
