package verify

import (
	"testing"

	"sluice.internal/sluice.git/sandbox"
)

func TestBlockedRequestChecksPassWithRowLocks(t *testing.T) {
	t.Parallel()
	_, s := embedded(t, sandbox.Options{RowLocks: true})
	for _, c := range blockedRequestChecks() {
		if r, err := c.execute(t.Context(), s, options()); err != nil || r.Status != Passed {
			t.Error(r, err)
		}
	}
}

func TestServerWithoutTDS71GetsAVerdictOnInspection(t *testing.T) {
	for status, want := range map[Status]Safety{Skipped: Safe, Inconclusive: Unknown, Failed: Unsafe} {
		if v := verdictOn([]Result{{Status: status, remedy: noInspectionForTDS71}}); v.Inspection.Safety != want {
			t.Errorf("%s: %s, want %s", status, v.Inspection.Safety, want)
		}
	}
}
