// Package retry paces the attempts that follow a server's error, if the client's request has not been sent: server
// logins, and the queries that set up a connection. Such an error usually passes, so the request waits. But one
// client's settings can cause it permanently. Time counts against a client only with evidence of that: the server
// blames its statement, or works for others. The package reads no clock, and does no I/O.
package retry

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// The final errors of a login, which waiting does not cure.
var (
	databaseErrors  = []int32{916, 942, 4060, 4064}                     // the database cannot be opened
	rejectionErrors = []int32{18452, 18456, 18470, 18486, 18487, 18488} // the login is rejected, disabled, locked or expired
)

// IsFinal reports whether a login is not worth repeating. The argument is the server's first error, because 18456
// also follows others.
func IsFinal(number int32) bool {
	return IsRejection(number) || slices.Contains(databaseErrors, number)
}

// IsRejection reports whether a final error is about the login itself, and not its database.
func IsRejection(number int32) bool { return slices.Contains(rejectionErrors, number) }

const (
	// Interval is the shortest time between two retries of a Group, unless retries succeed.
	Interval = 20 * time.Millisecond
	// MaxPause is the longest time between two retries of a Series, unless its Group has no turn for it.
	MaxPause = time.Second
	// Limit is how long a Series may fail while the server is known to work.
	Limit = time.Minute

	// evidenceSpan is the longest time for which one success shows that the server works. So a few stray successes
	// in a long outage do not add up to Limit.
	evidenceSpan = 10 * time.Second
	// Each successful retry earns turnsPerSuccess extra turns, so the pace doubles while retries succeed.
	turnsPerSuccess, maxExtraTurns = 2, 64
)

// Series is the consecutive failures of one request or pool key. The zero value has none.
type Series struct {
	first     time.Time     // the first failure
	counted   time.Duration // the time that counts toward Limit
	countedAt time.Time     // the latest failure that has counted; zero if there is none
}

// Hopeless reports whether s has failed for Limit while the server has worked, and should give up.
func (s *Series) Hopeless() bool { return s.counted >= Limit }

// Isolated reports whether the server has lately been seen to work while s has failed.
func (s *Series) Isolated(now time.Time) bool { return now.Sub(s.countedAt) < evidenceSpan }

// Blame records that the latest failure of s is not due to an outage. Call it after Group.Failed.
func (s *Series) Blame(now time.Time) {
	s.counted += min(now.Sub(s.uncountedSince()), evidenceSpan)
	s.countedAt = now
}

func (s *Series) uncountedSince() time.Time {
	if s.countedAt.IsZero() {
		return s.first
	}
	return s.countedAt
}

// Began returns the time of the first failure.
func (s *Series) Began() time.Time { return s.first }

// Pause returns how long to wait before the next attempt. The pauses double.
func (s *Series) Pause(now time.Time) time.Duration {
	return min(max(now.Sub(s.first), Interval), MaxPause)
}

// Group is the attempts of one kind at one server. The zero value is ready, and is safe for concurrent use.
type Group struct {
	failing atomic.Bool // an attempt has failed within Limit

	mu          sync.Mutex
	nextTurn    time.Time
	extraTurns  int
	succeededAt time.Time
	failedAt    time.Time
}

// Failed records a failed attempt. It blames s if another attempt has succeeded meanwhile. Without a success,
// the failure may be an outage, even if no other attempt fails.
func (g *Group) Failed(s *Series, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.failing.Store(true)
	g.failedAt = now
	if s.first.IsZero() {
		s.first = now
	}
	if g.succeededAt.After(s.uncountedSince()) {
		s.Blame(now)
	}
}

// Succeeded records a successful attempt. It takes no lock while nothing fails.
func (g *Group) Succeeded(wasRetry bool, now time.Time) {
	if !g.failing.Load() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.succeededAt = now
	g.failing.Store(now.Sub(g.failedAt) < Limit)
	if wasRetry {
		g.extraTurns = min(g.extraTurns+turnsPerSuccess, maxExtraTurns)
	}
}

// NextTurn returns the time from which TakeTurn succeeds.
func (g *Group) NextTurn() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.extraTurns > 0 {
		return time.Time{}
	}
	return g.nextTurn
}

// TakeTurn reports whether a retry may start now, and counts it if so.
func (g *Group) TakeTurn(now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case !now.Before(g.nextTurn):
		g.nextTurn = now.Add(Interval)
	case g.extraTurns > 0:
		g.extraTurns--
	default:
		return false
	}
	return true
}

// reportDuration is how long a Report lasts.
const reportDuration = 10 * time.Second

// Report holds a server's latest error for status displays. The zero value is empty, and is safe for concurrent use.
type Report struct{ latest atomic.Pointer[reported] }

type reported struct {
	text string
	at   time.Time
}

// Set replaces the error.
func (r *Report) Set(text string, now time.Time) { r.latest.Store(&reported{text, now}) }

// Recent returns the error, or "" if there has been none lately.
func (r *Report) Recent(now time.Time) string {
	if e := r.latest.Load(); e != nil && now.Sub(e.at) < reportDuration {
		return e.text
	}
	return ""
}
