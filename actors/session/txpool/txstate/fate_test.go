package txstate

import (
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
)

// Each condition in the list takes precedence over the later ones.
func TestPrecedenceOfFates(t *testing.T) {
	m := Machine{clientGone: true, tran: 1}
	e := Event{Kind: EvDone, OutOfSync: true, Pinned: true, AwaitsNext: true, Failing: true, Suspect: true}
	for want, withdraw := range []func(){
		ClosedOutOfSync:    func() { e.OutOfSync = false },
		CleanedClientLeft:  func() { m.clientGone = false },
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

func TestKeptBackendIsReleasedAsItsLastResponseRequires(t *testing.T) {
	for name, tt := range map[string]struct {
		responses []Event
		then      Kind
		want      bucket.GiveBack
	}{
		"held and failing":   {[]Event{{AwaitsNext: true, Failing: true}}, EvHoldOver, bucket.Broken},
		"held and suspect":   {[]Event{{AwaitsNext: true, Suspect: true}}, EvHoldOver, bucket.Used},
		"pinned and suspect": {[]Event{{Pinned: true, Suspect: true}}, EvUnpinned, bucket.Used},
		"failing, then left": {[]Event{{Pinned: true, Failing: true}}, EvLeft, bucket.Broken},
		"cleared":            {[]Event{{AwaitsNext: true, Suspect: true}, {AwaitsNext: true}}, EvHoldOver, bucket.Known},
		"another backend":    {[]Event{{Failing: true}, {AwaitsNext: true}}, EvHoldOver, bucket.Known},
	} {
		var m Machine
		for _, response := range tt.responses {
			if m.Step(Event{Kind: EvRequest}).Act == ActAcquire {
				m.Step(Event{Kind: EvGranted})
			}
			m.Step(Event{Kind: EvReady})
			response.Kind = EvDone
			m.Step(response)
			m.Step(Event{Kind: EvWritten})
		}
		if d := m.Step(Event{Kind: tt.then}); !d.Release || d.How != tt.want {
			t.Errorf("%s: %+v, want a release as %v", name, d, tt.want)
		}
	}
}
