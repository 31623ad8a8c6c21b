package node

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

func TestNewFleetSaysHowLongItWaits(t *testing.T) {
	if why := whyNotInFleet(limits.View{Ledger: "recovering"}, 40*time.Second); !strings.Contains(why, "up to 40s at a fleet's first start") {
		t.Error(why)
	}
}

func TestFirstStartIncludesTheFailoverLag(t *testing.T) {
	var cfg configs.Config
	cfg.Limits.HoldTime = 45 * time.Second
	cfg.Limits.FailoverLag = 12 * time.Second
	if got := firstStartTime(&cfg); got != 57*time.Second {
		t.Error(got)
	}
}
