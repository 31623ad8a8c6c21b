package retry

import "time"

// The server writes each failed login, and many errors of queries, to its error log. Work that the node repeats by
// itself must resume promptly after a brief fault, and must not fill that log during one that never ends.

const (
	// FirstPause is the pause during the first minute of a fault.
	FirstPause = time.Second
	// MaxRefusalPause is the longest pause after a refused login that cannot lock an account. It limits a fault that
	// never ends to 96 failed logins per day in the server's error log.
	MaxRefusalPause = 15 * time.Minute
	// backoffFraction is the ratio of a fault's length to the next pause.
	backoffFraction = 60
	// freeFailures is how many consecutive failures a Pacer allows without a pause.
	freeFailures = 20
)

// Backoff computes the pauses between consecutive failures. The zero value has none.
type Backoff struct {
	total time.Duration // the sum of the pauses, so that time without attempts does not lengthen them
}

// Next returns the pause after another failure. It is FirstPause for a minute, and then a sixtieth of the fault's
// length, up to limit. If limit is at least a minute, that allows about 310 attempts in the first hour.
func (b *Backoff) Next(limit time.Duration) time.Duration {
	pause := min(max(b.total/backoffFraction, FirstPause), limit)
	b.total += pause
	return pause
}

// Pacer paces attempts whose callers already have a short pause of their own. It holds none back until a fault
// has lasted for several attempts, and then applies a Backoff. The zero value is open.
type Pacer struct {
	failures int
	backoff  Backoff
	opensAt  time.Time
	err      error
}

// Err returns the latest failure while the pause after it lasts, and nil if an attempt may start.
func (g *Pacer) Err(now time.Time) error {
	if now.Before(g.opensAt) {
		return g.err
	}
	return nil
}

// Failed records a failed attempt. limit is the longest pause.
func (g *Pacer) Failed(err error, now time.Time, limit time.Duration) {
	if g.failures < freeFailures {
		g.failures++
		return
	}
	g.opensAt = now.Add(g.backoff.Next(limit))
	g.err = err
}

// EndPause allows an attempt now. If that fails, the next pause is as long as it would have been.
func (g *Pacer) EndPause() { g.opensAt = time.Time{} }
