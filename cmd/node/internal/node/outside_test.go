package node

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/limits"
)

func TestNewFleetSaysHowLongItWaits(t *testing.T) {
	if why := whyNotInFleet(limits.View{Ledger: "recovering"}, 40*time.Second); !strings.Contains(why, "up to 40s at a fleet's first start") {
		t.Error(why)
	}
}
