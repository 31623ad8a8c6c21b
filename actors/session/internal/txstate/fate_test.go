package txstate

import "testing"

// Each fact overrides those that follow it.
func TestPrecedenceOfFates(t *testing.T) {
	m := Machine{left: true, tran: 1}
	e := Event{Kind: EvDone, OutOfSync: true, Pinned: true, AwaitsNext: true, Failing: true, Suspect: true}
	for want, withdraw := range []func(){
		ClosedOutOfSync:    func() { e.OutOfSync = false },
		CleanedClientLeft:  func() { m.left = false },
		KeptInTransaction:  func() { m.tran = 0 },
		KeptPinned:         func() { e.Pinned = false },
		HeldForNextRequest: func() { e.AwaitsNext = false },
		ClosedFailing:      func() { e.Failing = false },
		CleanedSuspect:     func() { e.Suspect = false },
		Released:           func() {},
	} {
		if got := m.Fate(&e); got != Fate(want) || got.String() == "" {
			t.Errorf("%q, want %q", got, Fate(want))
		}
		withdraw()
	}
}
