package status

import (
	"context"
	"time"
)

// showErrors lists the failed logins and Sluice errors of the node's clients.
func showErrors(_ context.Context, n *Node, q Query) Table {
	t := NewTable("last", "cause", "error:i", "count:i", "bucket", "user", "database", "app", "address", "message", "first", "cause_last_minute:i", "host")
	for _, e := range n.Sessions.Metrics.Errors.Entries(time.Now()) {
		if q.Bucket == "" || q.Bucket == e.Bucket {
			t.Add(e.Last.UTC().Format(time.RFC3339), e.Cause, int64(e.Number), e.Count, e.Bucket, e.User, e.Database, e.App, e.Address, e.Message,
				e.First.UTC().Format(time.RFC3339), e.Recent, e.Host)
		}
	}
	t.keep(q.Where)
	t.Truncate(q.Rows)
	return t
}
