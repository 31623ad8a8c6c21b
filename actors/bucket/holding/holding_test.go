package holding

import (
	"sync"
	"testing"
)

func TestLeaseCountsAsItsLatestKind(t *testing.T) {
	var counts Counts
	var m Entry
	m.Set(Pin)
	m.Begin(&counts)
	m.Set(Other)
	m.Set(Edit)
	m.Set(Edit)
	if got := [...]int{counts.Of(Pin), counts.Of(Other), counts.Of(Edit)}; got != [...]int{0, 0, 1} {
		t.Errorf("pins, other holds and edits: %v", got)
	}
}

func TestRunningLeaseKeepsTheKindOfItsLastPause(t *testing.T) {
	var counts Counts
	var m Entry
	m.Begin(&counts)
	for i, step := range []struct {
		kind           Kind
		now, lastPause int
	}{{Edit, 1, 1}, {Running, 0, 1}, {Other, 0, 0}, {Edit, 1, 1}, {Running, 0, 1}, {Resting, 0, 0}, {Running, 0, 0}} {
		m.Set(step.kind)
		if now, lastPause := counts.Of(Edit), counts.AtLastPause(Edit); now != step.now || lastPause != step.lastPause {
			t.Errorf("step %d: %d edits, and %d at the last pause", i, now, lastPause)
		}
	}
}

func TestRevokedLeaseLeavesNoCount(t *testing.T) {
	var counts Counts
	for range 200 {
		var m Entry
		var session sync.WaitGroup
		m.Begin(&counts)
		session.Go(func() {
			for k := range ended {
				m.Set(k)
			}
		})
		m.End()
		session.Wait()
	}
	for k := range ended {
		if n := counts.byKind[k].Load() | counts.byLastPause[k].Load(); n != 0 {
			t.Errorf("%d leases of kind %d remain", n, k)
		}
	}
}

func TestTurnsChangeWhenTheConnectionWasAvailable(t *testing.T) {
	var counts Counts
	var first, second Entry
	turns := func() map[uint32]uint32 {
		all := map[uint32]uint32{}
		counts.EachTurn(func(client, serial uint32) { all[client] = serial })
		return all
	}
	first.Begin(&counts)
	first.List(1)
	second.Begin(&counts)
	second.List(2)
	before := turns()
	first.Set(Edit)
	first.Set(Running)
	second.Set(Resting)
	if now := turns(); len(now) != 1 || now[1] != before[1] {
		t.Errorf("the turns were %v, and are %v", before, now)
	}
	second.Set(Running)
	first.End()
	first.End()
	if now := turns(); len(now) != 1 || now[2] == before[2] || len(counts.roster.marks) != 1 {
		t.Errorf("the turns were %v, and are %v", before, now)
	}
}
