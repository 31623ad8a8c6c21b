package fleetsummary

import (
	"fmt"
	"slices"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/internal/stats/outcomes"
)

// The statuses of a bucket whose pool does not move. SHOW BUCKETS may report ok, because a node sees only its own share.
const (
	statusBlocked = "blocked" // a head blocker or a likely blocker is listed
	statusStalled = "stalled"
)

// isNearlyFull allows for the connections that clients cannot get, such as those for inspection and the reserve.
func (b *Bucket) isNearlyFull() bool { return b.Limit > 0 && 4*b.InUse >= 3*b.Limit }

// isFull reports whether a further client would wait. rows are the bucket's rows of SHOW BACKENDS. They do not show
// reserve_connections, so clients that wait or have timed out count as proof too.
func (s *summary) isFull(b *Bucket, rows []status.Row) bool {
	free := b.Limit - b.InUse
	for _, r := range rows {
		if r["reason"] == status.ReasonReserved {
			free--
		}
	}
	return free <= 0 || b.isNearlyFull() && (b.hasQueue() || s.queueTimeouts[b.ID] > 0)
}

// lastingRequests returns the number of running requests, and how long the newest has run. It returns 0 requests
// unless all may be blocked.
func lastingRequests(rows []status.Row) (requests int, shortestMS int64) {
	for _, r := range rows {
		switch {
		case r["phase"] != "busy" || r.Int("unread_ms") > 0:
		case !status.MayBeBlocked(r):
			return 0, 0
		default:
			if requests++; requests == 1 || r.Int("running_ms") < shortestMS {
				shortestMS = r.Int("running_ms")
			}
		}
	}
	return requests, shortestMS
}

// addStuckPool reports whether the requests in a full pool have stopped, and then marks the bucket. That does not
// depend on a queue: the clients that have waited may all have timed out, and the next ones would too.
func (s *summary) addStuckPool(b *Bucket, rows []status.Row, hasBlocker bool) bool {
	state, after, remedy := statusStalled, outcomes.Overdue, status.StalledAdvice
	if hasBlocker {
		state, after, remedy = statusBlocked, longWait, "Confirm the likely blocker, and end its transaction"
	}
	requests, shortestMS := lastingRequests(rows)
	areMany := requests > 1 && blocking.Stalls(requests, int(b.Limit)) // one may be a long query
	if !areMany || shortestMS < after.Milliseconds() || !s.isFull(b, rows) {
		return false
	}
	b.markStuck(state)
	if !slices.ContainsFunc(s.Problems, func(p Problem) bool { return p.Bucket == b.ID }) {
		text := fmt.Sprintf("%s: the pool is full, and all %d running requests have lasted %s or more", state, requests, Age(shortestMS))
		s.addProblem("", Problem{Kind: status.KindQueue, Bucket: b.ID, Text: text, Remedy: s.withFleetPrefix(remedy)})
	}
	return true
}

// markStuck sets the status of the whole bucket, unless a node has reported another.
func (b *Bucket) markStuck(state string) {
	if b.Status == ok {
		b.Status = state
	}
}
