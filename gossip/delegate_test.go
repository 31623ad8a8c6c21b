package gossip

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedPacketsAreReportedUntilAProbeSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		all := c.startAll(2)
		c.converge(2, all...)
		c.net.SetLoss(1)
		advance(20 * time.Second)
		if _, reported := problem(all[0], PacketsBlocked); !reported {
			t.Errorf("without UDP, the problems are %v", all[0].Problems())
		}
		c.net.SetLoss(0)
		advance(20 * time.Second)
		noProblems(t, all...)
	})
}
