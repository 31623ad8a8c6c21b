package node

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/observation/history"
)

// levels returns what the charts of the status page show of the bucket.
func (rb *runningBucket) levels(now time.Time) status.Levels {
	g, sessions := &rb.metrics.Governor.Gauges, rb.metrics.Session
	return status.Levels{InUse: g.InUse(), Open: g.Open.Load(), Waiting: sessions.Waiting(), LongestWait: sessions.LongestWait(now)}
}

// connectionsInUse returns the bucket's connections by their purpose. While clients wait for the limit, they fill the
// node's slots, because whatever no client holds is then reserved, or is being opened, reset or closed.
func (rb *runningBucket) connectionsInUse(held *holding.Counts) history.Use {
	g, all := &rb.metrics.Governor.Gauges, held.Purposes()
	u := history.Use{
		Sessions: all[holding.ForSession], Pins: all[holding.ForPin], Transactions: all[holding.ForTransaction],
		NextRequest: all[holding.ForNextRequest], Running: all[holding.ForRequest],
		Own: all[holding.ForNode] + int(g.Reserved.Load()),
	}
	if rb.isServing() && g.WaitingAtLimit.Load() > 0 {
		u.Own += max(int(g.Slots.Load())-u.Total(), 0)
	}
	return u
}
