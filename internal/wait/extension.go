package wait

import (
	"cmp"
	"time"
)

// ExtensionLimit is how long an extended wait lasts, unless queue_timeout is longer.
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
	Since time.Time     // the request's arrival, plus the time for which it has been paused
	Limit time.Duration // 0 means ExtensionLimit
}

// Active reports whether the wait is extended.
func (e *Extension) Active() bool { return e.Scope == Always }

// NoteOutage records that the request's server or database is unavailable.
func (e *Extension) NoteOutage() {
	if e.Scope == InOutage {
		e.Scope = Always
	}
}

// NotePause records a time that does not count toward the limit.
func (e *Extension) NotePause(d time.Duration) { e.Since = e.Since.Add(d) }

// Deadline returns the end of the extended wait, or the zero time if the wait is not extended.
func (e *Extension) Deadline(queueTimeout time.Duration) time.Time {
	if !e.Active() {
		return time.Time{}
	}
	return e.Since.Add(max(cmp.Or(e.Limit, ExtensionLimit), queueTimeout))
}
