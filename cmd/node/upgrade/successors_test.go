package upgrade

import (
	"slices"
	"testing"
)

func TestWhichSuccessorServes(t *testing.T) {
	first, failed, second, third := newSuccessor(nil, "first"), newSuccessor(nil, "failed"), newSuccessor(nil, "second"), newSuccessor(nil, "third")
	l := successors{running: []*successor{first}, serving: first}
	remove := func(s *successor, wasServing bool, replacement *successor) {
		t.Helper()
		if was, next := l.remove(s); was != wasServing || next != replacement {
			t.Errorf("%s was serving: %v; its heir is %v", s.name, was, next)
		}
	}
	l.add(failed)
	remove(failed, false, nil)
	l.add(second)
	if l.promote(failed) || l.promote(l.find("unknown")) || !l.promote(second) || l.promote(second) || l.promote(first) {
		t.Errorf("%s serves, but only the second process may", l.current().name)
	}
	remove(first, false, nil)
	l.add(third)
	remove(second, true, third)
	if l.promote(third) || l.current() != third {
		t.Error("the heir is not serving already")
	}
	remove(third, true, nil)
}

func TestWhichPreviousProcessStays(t *testing.T) {
	for name, c := range map[string]struct {
		clients []int64
		kept    int
		drained int64
	}{
		"both have clients":   {[]int64{3, 5}, 1, 3},
		"the newer is empty":  {[]int64{3, 0}, 0, 0},
		"the older is empty":  {[]int64{0, 5}, 1, 0},
		"neither has clients": {[]int64{0, 0}, -1, 0},
	} {
		all := []*previousProcess{{clients: c.clients[0]}, {clients: c.clients[1]}}
		var want []*previousProcess
		if c.kept >= 0 {
			want = all[c.kept : c.kept+1]
		}
		if kept, drained := chooseKept(all, 1); !slices.Equal(kept, want) || drained != c.drained {
			t.Errorf("%s: kept %v, and drained %d clients", name, kept, drained)
		}
		if kept, drained := chooseKept(all, 0); len(kept) > 0 || drained != c.clients[0]+c.clients[1] {
			t.Errorf("%s, without room: kept %v, and drained %d clients", name, kept, drained)
		}
	}
}
