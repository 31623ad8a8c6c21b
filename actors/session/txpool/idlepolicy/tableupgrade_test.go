package idlepolicy

import (
	"testing"
	"time"
)

func TestUpgradeSavesTablesAtOnce(t *testing.T) {
	t.Parallel()
	c := Client{Reason: Pinned, Pinned: true, Tables: Tables{Savable: true, History: historyOf("tttt", time.Second)}}
	if got := savedAfter(c, Routine); got != QuietHold {
		t.Errorf("without an upgrade, saved after %v", got)
	}
	c.Tables.Leaving = true
	if got := savedAfter(c, Routine); got != MinIdle {
		t.Errorf("saved after %v", got)
	}
	c.LastValue = ExpectedLastValue
	if got := savedAfter(c, Routine); got != QuietHold {
		t.Errorf("with a value that only the server has, saved after %v", got)
	}
}
