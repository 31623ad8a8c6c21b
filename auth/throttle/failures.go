// Package throttle slows down repeated failed logins. [Failures] is the back-off, which buckets use for the passwords
// that a server checks. [Passwords] applies it to the passwords that the node checks itself. Callers pass the time.
package throttle

import "time"

const (
	minBackoff = time.Second
	// MaxBackoff is the longest time between two attempts that a throttle allows. It slows down password guessing.
	MaxBackoff = 16 * time.Second
	// CountTTL is the time after the end of a back-off at which failures are forgotten.
	CountTTL = time.Minute
)

// Failures counts the failed logins of one group of attempts. Once they have reached a limit, one attempt is allowed
// after each back-off. The zero value has no failures.
type Failures struct {
	count   int
	retryAt time.Time
	backoff time.Duration
}

// Blocks reports whether an attempt must be rejected now.
func (f *Failures) Blocks(limit int, now time.Time) bool {
	return f.count >= limit && now.Before(f.retryAt)
}

// Start records that an attempt is being checked. At the limit, this begins the next back-off, so that only one attempt
// gets through.
func (f *Failures) Start(limit int, now time.Time) {
	if f.count >= limit {
		f.retryAt = now.Add(f.backoff)
		f.backoff = min(2*f.backoff, MaxBackoff)
	}
}

// Add records a failure.
func (f *Failures) Add(now time.Time) {
	f.count++
	f.backoff = max(f.backoff, minBackoff)
	if retryAt := now.Add(f.backoff); retryAt.After(f.retryAt) {
		f.retryAt = retryAt
	}
}

// Expired reports whether the failures should be forgotten.
func (f *Failures) Expired(now time.Time) bool { return now.Sub(f.retryAt) > CountTTL }
