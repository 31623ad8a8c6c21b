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
