package deferred

import (
	"math"
	"testing"

	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/tds"
)

func TestImportedTransactionAdoptsOnlyLaterSpares(t *testing.T) {
	for _, p := range []passed.Transaction{{Descriptor: 1}, {Descriptor: math.MaxUint64}, {Descriptor: 1, Released: true}} {
		earlier := Spare{Descriptor: 5, Sent: Now()}
		tran := Import(&p)
		later := Spare{Descriptor: 6, Sent: Now()}
		for range 2 {
			if tran.Fits(earlier) || !tran.Fits(later) {
				t.Errorf("%+v fits an earlier spare: %v, a later one: %v", tran, tran.Fits(earlier), tran.Fits(later))
			}
			tran.Adopt(later)
			tran.Release(later.Descriptor)
		}
	}
}

func TestUnannouncedTransactionAdoptsOnlyLaterConfirmedSpares(t *testing.T) {
	var tran Transaction
	for _, begin := range []func(){func() { tran.Announce(nil, tds.V71) }, func() { tran.Release(0) }} {
		earlier := Spare{Sent: Now(), Report: Confirmed}
		begin()
		later, unconfirmed := Spare{Sent: Now(), Report: Confirmed}, Spare{Sent: Now(), Report: Unconfirmed}
		if tran.Fits(earlier) || tran.Fits(unconfirmed) || !tran.Fits(later) {
			t.Errorf("fits an earlier spare: %v, an unconfirmed one: %v, a later one: %v", tran.Fits(earlier), tran.Fits(unconfirmed), tran.Fits(later))
		}
	}
}

func TestInspectionOutlastsUpgradesAndReleases(t *testing.T) {
	var old Transaction
	old.Release(5)
	old.DoubtSavepoints()
	exported := old.Export()
	tran := Import(&exported)
	tran.Adopt(Spare{Descriptor: 6})
	tran.Release(6)
	if !tran.MayLackSavepoint() {
		t.Error("the transaction is no longer marked")
	}
	tran.Release(7)
	if tran.MayLackSavepoint() {
		t.Error("another transaction is marked")
	}
}
