package status

import (
	"testing"
)

func TestLoweredLimitReplacesTheSuspicionOfADeadlock(t *testing.T) {
	l := &load{stall: stall{holders: 3, blocked: 1, holderProcesses: map[uint32]bool{1: true}}}
	c := circumstances{hasQueue: true, queued: []uint32{1}}
	for want, m := range map[Diagnosis]Mismatch{poolDeadlock: {}, limitLowered: {Exceeded: true}} {
		if got := l.explain(c, m); len(got) != 1 || got[0].why.name != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}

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
