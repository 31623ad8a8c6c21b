package upgrade

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/handover"
)

func TestNoTakeOverFromUnsupportedVersions(t *testing.T) {
	for _, c := range []struct {
		earlier  int
		programs []processInfo
		want     string
	}{
		{0, []processInfo{{7, "0.20.0"}}, "<nil>"},
		{0, []processInfo{{7, "0.19.0"}}, "process 7 runs version 0.19"},
		{1, []processInfo{{6, "0.17.0"}, {7, "0.20.0"}}, "process 6 runs version 0.17"},
		{0, nil, "the node is too old"},
	} {
		o := offer{Programs: c.programs, Fleet: fleet.Offer{Earlier: make([]fleet.Sibling, c.earlier)}}
		if err := o.checkVersions(); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%v: got %v, want %q", c.programs, err, c.want)
		}
	}
}

func TestNoRollbackToAVersionThatCannotTakeOver(t *testing.T) {
	err := new(Attempt).Prepare(t.Context(), Layout{Version: handover.Version, HoldsCalls: true})
	if !errors.Is(err, errTooOld) {
		t.Error(err)
	}
}
