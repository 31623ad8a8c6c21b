// Package retry paces the attempts that follow a server's error, if the client's request has not been sent: server
// logins, and the queries that set up a connection. Such an error usually passes, so the request waits. But one
// client's settings can cause it permanently. The number cannot show that, so the package compares the client's
// attempts with those of the others. It reads no clock, and does no I/O.
package retry

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// finalErrors are the login errors that waiting does not cure.
var finalErrors = []int32{
	916, 942, 4060, 4064, // the database cannot be opened
	18452, 18456, 18470, 18486, 18487, 18488, // the login is rejected, disabled, locked or expired
}

// IsFinal reports whether a login is not worth repeating. The argument is the server's first error, because 18456
// also follows others.
func IsFinal(number int32) bool { return slices.Contains(finalErrors, number) }

const (
	// Interval is the shortest time between two retries of a Group, unless retries succeed.
	Interval = 20 * time.Millisecond
	// MaxPause is the longest time between two retries of a Series, unless its Group has no turn for it.
	MaxPause = time.Second
	// Limit is how long a Series may fail outside a general outage.
	Limit = time.Minute

	// evidenceAge is how long the result of an attempt says something about the server.
	evidenceAge = Limit / 2
	// Each successful retry earns turnsPerSuccess extra turns, so the pace doubles while retries succeed.
	turnsPerSuccess, maxExtraTurns = 2, 64
)

// Series is the consecutive failures of one request or pool key. The zero value has none.
type Series struct {
	first time.Time // the first failure
	alone time.Time // since when no general outage has explained the failures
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

	mu            sync.Mutex
	nextTurn      time.Time
	extraTurns    int
	succeededAt   time.Time
	last          *Series // the one that has failed last
	failedAt      time.Time
	otherFailedAt time.Time // the latest failure of another Series than last
}

// Failed records a failed attempt. It returns true if s has failed for Limit, and should give up. A general outage
// does not count toward that limit: others fail too, and nobody succeeds.
func (g *Group) Failed(s *Series, now time.Time) (hopeless bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.failing.Store(true)
	if g.last != s {
		g.last = s
		g.otherFailedAt = g.failedAt
	}
	g.failedAt = now
	if s.first.IsZero() {
		s.first = now
		s.alone = now
	}
	if now.Sub(g.otherFailedAt) < evidenceAge && now.Sub(g.succeededAt) >= evidenceAge {
		s.alone = now
	}
	return now.Sub(s.alone) >= Limit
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
