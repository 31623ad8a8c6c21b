package retry

import "time"

// The pause after rejected credentials is long, because each attempt counts toward the lockout of the account. It
// grows beyond 30 minutes, the longest common period after which Windows forgets failed logins.
const (
	FirstLockout = 5 * time.Minute
	MaxLockout   = time.Hour
)

// SecondAttemptDelay is the pause before a rejected login is repeated. SQL Server hides the cause of error 18456 from
// clients, and a database in transition may get the same error as a wrong password. So only a second login shows that
// credentials are wrong. Two failed logins stay below the lowest common lockout threshold of 3.
const SecondAttemptDelay = 10 * time.Second

// Lockout is the pause after the server has rejected a login's credentials. The zero value has no rejection.
type Lockout struct{ since, until time.Time }

// Active reports whether the credentials must not be tried now.
func (l *Lockout) Active(now time.Time) bool { return now.Before(l.until) }

// Rejected reports whether the server has rejected the credentials, and has not accepted them since.
func (l *Lockout) Rejected() bool { return !l.since.IsZero() }

// Reject starts a pause. The pauses double from first, but with time, so that extra attempts do not lengthen them.
func (l *Lockout) Reject(first time.Duration, now time.Time) {
	if !l.Rejected() {
		l.since = now
	}
	l.until = now.Add(min(first+now.Sub(l.since), MaxLockout))
}

// Accept records a success. An active pause continues, because that attempt began before the rejection.
func (l *Lockout) Accept() { l.since = time.Time{} }

// EndPause allows an attempt now.
func (l *Lockout) EndPause() { l.until = time.Time{} }
