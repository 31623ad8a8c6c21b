package status

import (
	"context"
	"time"

	"sluice.internal/sluice.git/internal/stats/outcomes"
)

const (
	overdueTTL     = 2 * time.Second // limits how often all sessions are scanned, whatever the number of viewers
	minHarmfulWait = time.Second     // the minimum queue wait at which overdue requests count as delaying other clients
)

func (n *Node) overdueRequests(bucket string) int64 {
	return n.overdue.get(overdueTTL, 0, func() map[string]int64 { return n.Sessions.Overdue(time.Now()) })[bucket]
}

// showTimeouts serves SHOW TIMEOUTS: how each bucket's recent requests have ended.
func showTimeouts(_ context.Context, n *Node, q Query) Table {
	t := NewTable("bucket", "period_s:i", "completed:i", "timed_out:i", "timed_out_in_queue:i", "unanswered:i", "failed_clients:i")
	for _, b := range n.bucketsNamed(q.Bucket) {
		oldest := b.Gauges.Oldest.Load()
		live := outcomes.Live{
			Overdue:    n.overdueRequests(b.ID),
			OthersWait: b.Gauges.Waiting.Load() > 0 && oldest != 0 && time.Since(time.Unix(0, oldest)) >= minHarmfulWait,
		}
		c, period := b.Sessions.Outcomes.Worst(time.Now(), live)
		t.Add(b.ID, int64(period.Seconds()), c.Completed, c.TimedOut, c.Queued, c.Unanswered, c.Clients)
	}
	return t
}

// OutcomesOf returns the counts in a row of SHOW TIMEOUTS.
func OutcomesOf(r Row) outcomes.Counts {
	return outcomes.Counts{
		Completed: r.Int("completed"), TimedOut: r.Int("timed_out"), Queued: r.Int("timed_out_in_queue"), Unanswered: r.Int("unanswered"), Clients: r.Int("failed_clients"),
	}
}
