package inspect

import (
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/retry"
)

// A round is urgent while a client or another node waits for a connection, and otherwise routine.

const (
	// pauseFactor is the pause before an urgent round, as a multiple of the query's duration. It limits the load that
	// slow scans of the locks put on the server.
	pauseFactor = 4
	// minPause is the shortest pause before a routine round, and after a failure.
	minPause = time.Second
	// routineIdle is how long a transaction must be idle to cause a routine round. Most writers commit sooner.
	routineIdle = time.Second
	// queryTimeout limits the wait for a connection, and each query.
	queryTimeout = 5 * time.Second
	// maxBackoff is the longest pause after failures. A slow query scans the locks of a server that is already
	// struggling, and a query that always fails can fill the server's error log.
	maxBackoff = 30 * time.Second
	// maxMisses is how many query results may fail to answer a question before that question stops triggering rounds.
	// The pauses between them double, because a session without a transaction would cause scans that can never answer it.
	maxMisses = 6
)

// backoff returns the pause after n consecutive slow failures, or misses of a question.
func backoff(n int) time.Duration {
	const maxDoublings = 8
	return min(minPause<<min(max(n-1, 0), maxDoublings), maxBackoff)
}

// pace decides when a round may start.
type pace struct {
	othersWait  bool
	nextUrgent  time.Time     // the earliest start of an urgent round
	nextRoutine time.Time     // the earliest start of a routine round, if nextUrgent allows it
	lastTook    time.Duration // the duration of the last successful query; 0 before the first
	bottleneck  bottleneck

	slowFailures int           // consecutive rounds that have failed after a slow query
	errors       retry.Backoff // of the queries that have failed since the last successful round
}

// startFailurePause follows a round whose query has failed. Only a slow query doubles the pause, because any other has
// cost the server little.
func (p *pace) startFailurePause(now time.Time, took time.Duration) {
	if took > minPause {
		p.slowFailures++
	} else {
		p.slowFailures = 0
	}
	p.holdUntil(now.Add(max(p.errors.Next(maxBackoff), backoff(p.slowFailures))))
}

// startConnectPause follows a round that got no connection. It does not grow, because the bucket's login has its own
// pauses after refusals.
func (p *pace) startConnectPause(now time.Time) {
	p.slowFailures = 0
	p.holdUntil(now.Add(minPause))
}

func (p *pace) forgetFailures() {
	p.slowFailures = 0
	p.errors = retry.Backoff{}
}

// endFailurePause lets the next round start now, if a query has failed since the last success.
func (p *pace) endFailurePause() {
	if p.errors != (retry.Backoff{}) {
		p.nextUrgent = time.Time{}
	}
}

// startUrgentPause follows a successful round whose slowest query took the given time. One slow query may have met a
// stall of the server or the network, which a long pause would prolong. So the shorter of the last two queries counts.
func (p *pace) startUrgentPause(now time.Time, took time.Duration) {
	p.holdUntil(now.Add(pauseFactor * min(took, p.lastTook)))
	p.lastTook = took
}

// startRoutinePause follows every round that has sent a query, even if the round has failed.
func (p *pace) startRoutinePause(now time.Time, took time.Duration, sharers int) {
	p.nextRoutine = later(p.nextRoutine, now.Add(max(storedcode.RoutinePause(took, sharers), minPause)))
}

// holdUntil prevents all rounds before the given time.
func (p *pace) holdUntil(at time.Time) { p.nextUrgent = later(p.nextUrgent, at) }

// startFor returns when a question may cause a round.
func (p *pace) startFor(q *Question) time.Time {
	at := later(p.nextUrgent, q.retryAt)
	if p.othersWait {
		return at
	}
	return later(at, later(p.nextRoutine, q.idleSince.Add(routineIdle)))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
