package wait

import (
	"cmp"
	"time"
)

// ExtensionLimit is how long an extended wait lasts, unless queue_timeout is longer or the client
// has ignores_errors.
const ExtensionLimit = 5 * time.Minute

// Scope says when a request's wait is extended.
type Scope uint8

// The scopes.
const (
	Never Scope = iota
	// InOutage extends the wait only if the server or database is unavailable. The scope then becomes
	// Always, because the request must also wait out the backlog that follows the outage.
	InOutage
	Always
)

// Extension lets a request that must not fail, such as one in a transaction, wait beyond queue_timeout.
// One Extension passes through all stages of the request's wait, so that they share its limit. The zero
// value extends nothing.
type Extension struct {
	Scope Scope
	Since time.Time     // the request's arrival, plus the time that does not count toward the limit
	Limit time.Duration // 0 means ExtensionLimit
	// Client, if not nil, is asked for its current ignores_errors, which suspends the limit. It must be safe for
	// concurrent use, and must not block.
	Client interface{ IgnoresErrors() bool }

	suspended bool // the client had ignores_errors at the last call of Deadline
	ended     bool // see End
}

// minRenewal is the shortest time by which a wait without a limit is prolonged.
const minRenewal = time.Second

// Active reports whether the wait is extended.
func (e *Extension) Active() bool { return e.Scope == Always }

// NoteOutage records that the request's server or database is unavailable.
func (e *Extension) NoteOutage() {
	if e.Scope == InOutage {
		e.Scope = Always
	}
}

// End makes the extended wait reach its limit now, even with ignores_errors.
func (e *Extension) End() { e.ended = true }

// NotePause records a time that does not count toward the limit.
func (e *Extension) NotePause(d time.Duration) { e.Since = e.Since.Add(d) }

// Deadline returns the end of the extended wait, or the zero time if the wait is not extended or has ended.
//
// With ignores_errors, each call starts the limit again, so a stage that reaches the deadline must ask for a new
// one before it gives up. The limit starts for the last time at the first call after a reload has cleared the key.
func (e *Extension) Deadline(now time.Time, queueTimeout time.Duration) time.Time {
	if !e.Active() || e.ended {
		return time.Time{}
	}
	limit := max(cmp.Or(e.Limit, defaultLimit()), queueTimeout)
	wasSuspended := e.suspended
	e.suspended = e.Client != nil && e.Client.IgnoresErrors()
	if wasSuspended || e.suspended {
		e.Since = now
	}
	if e.suspended {
		limit = max(limit, minRenewal)
	}
	return e.Since.Add(limit)
}
