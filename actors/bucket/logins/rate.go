package logins

import (
	"time"

	"golang.org/x/time/rate"
)

// RateLimiter limits how many logins start per second, with bursts of a tenth
// of that number. The zero value is unlimited.
type RateLimiter struct {
	tokens *rate.Limiter // nil: unlimited
}

// SetRate sets the number of logins per second; 0 means unlimited. Tokens that
// were spent under the previous rate stay spent.
func (l *RateLimiter) SetRate(perSecond int, now time.Time) {
	limit, burst := rate.Limit(perSecond), max(perSecond/10, 1)
	switch {
	case perSecond <= 0:
		l.tokens = nil
	case l.tokens == nil:
		l.tokens = rate.NewLimiter(limit, burst)
	default:
		l.tokens.SetLimitAt(now, limit)
		l.tokens.SetBurstAt(now, burst)
	}
}

// Delay returns the time until a login may start; 0 means now. It takes no token.
func (l *RateLimiter) Delay(now time.Time) time.Duration {
	if l.tokens == nil {
		return 0
	}
	// Without the tolerance, rounding could leave a caller that waited for the
	// returned time just short of a token.
	const tolerance = 1e-6
	missing := 1 - l.tokens.TokensAt(now)
	if missing <= tolerance {
		return 0
	}
	return max(time.Duration(missing/float64(l.tokens.Limit())*float64(time.Second)), time.Millisecond)
}

// Take spends a token on a login that starts now.
func (l *RateLimiter) Take(now time.Time) {
	if l.tokens != nil {
		l.tokens.ReserveN(now, 1)
	}
}
