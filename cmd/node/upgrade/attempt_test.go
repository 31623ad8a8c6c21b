package upgrade

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/status"
)

func TestOnlyAnUpgradeWithoutADrainSaysThatClientsStay(t *testing.T) {
	for _, tc := range []struct {
		mode                        status.UpgradeMode
		canKeep, drains, promisesIt bool
	}{
		{status.UpgradeAllowingDrain, true, false, true},
		{status.UpgradeKeepingClients, true, false, true},
		{status.UpgradeAllowingDrain, true, true, false},
		{status.UpgradeAllowingDrain, false, true, false},
		{status.UpgradeWithDrain, true, true, false},
	} {
		a := Attempt{mode: tc.mode, canKeepClients: tc.canKeep, notes: []string{"redirect: a note that announces no drain"}}
		if tc.drains {
			if err := a.allowDrain("2 clients"); err != nil {
				t.Fatal(err)
			}
		}
		if got := a.describeOutcome(true); !strings.HasPrefix(got, AcceptsClients) || strings.Contains(got, "stay connected") != tc.promisesIt {
			t.Errorf("%+v: %s", tc, got)
		}
	}
}
