package holding

import (
	"sync"
	"testing"
)

func measured(m *Meter) *Entry {
	k := new(Entry)
	k.Begin(new(Counts))
	k.Measure(m)
	return k
}

func TestMeterCountsNeededConnections(t *testing.T) {
	var m Meter
	expect := func(when string, want int) {
		t.Helper()
		if got := m.TakePeak(); got != want {
			t.Errorf("%s: the peak is %d; want %d", when, got, want)
		}
	}
	reader := measured(&m)
	reader.Set(Resting)
	measured(&m).Set(Available)
	measured(&m).Set(Edit)
	expect("after one request at a time", 1)
	reader.Set(Running)
	reader.End()
	expect("after a request beside the edit", 2)
	expect("while the edit continues", 1)
}

func TestRevokedLeaseLeavesTheMeter(t *testing.T) {
	var m Meter
	var sessions sync.WaitGroup
	for range 1000 {
		k := measured(&m)
		sessions.Go(func() {
			k.Set(Resting)
			k.Set(Running)
		})
		k.End()
	}
	sessions.Wait()
	if n := m.inUse.Load(); n != 0 {
		t.Errorf("%d leases are counted", n)
	}
}
