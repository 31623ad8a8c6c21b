package conversionreview

import "testing"

func TestMismatchMayEndSoon(t *testing.T) {
	for name, tc := range map[string]struct{ settled, exceeded, inspects, want bool }{
		"a peer has not reloaded":      {want: true},
		"exceeded, with inspection":    {settled: true, exceeded: true, inspects: true, want: true},
		"exceeded, without inspection": {settled: true, exceeded: true},
		"unconverted, with inspection": {settled: true, inspects: true},
	} {
		m := Mismatch{Exceeded: tc.exceeded, Unconverted: !tc.exceeded}
		m.Settled = tc.settled
		if got := m.MayEndSoon(tc.inspects); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
