package bucket

import (
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/backend"
)

// minIdle tracks the logins that a bucket makes itself to keep MinIdle
// connections open.
type minIdle struct {
	key      *backend.Key // pool key of the MinIdle login at the last tick; nil if there is no such login
	accepted bool         // the server has accepted the login; until then only one attempt runs at a time
	refusals int          // consecutive refusals since the last resetBackoff
	retryAt  time.Time
	lastErr  error
}

// Back-off after the server refuses a MinIdle login. Bad credentials count
// toward an account lockout, which would affect clients too, so they back off
// longer. Other refusals only add to the server's error log. No client waits
// for these logins.
const (
	minCredentialBackoff, maxCredentialBackoff = 5 * time.Minute, time.Hour
	minRefusalBackoff, maxRefusalBackoff       = time.Second, time.Minute
)

// resetBackoff clears the back-off, because the login has changed or was accepted.
func (m *minIdle) resetBackoff(accepted bool) { *m = minIdle{key: m.key, accepted: accepted} }

// backOff delays the next login.
func (m *minIdle) backOff(err error, now time.Time) {
	first, last := minRefusalBackoff, maxRefusalBackoff
	if logins.BadCredentials(err) {
		first, last = minCredentialBackoff, maxCredentialBackoff
	}
	m.accepted = m.accepted && backend.MasterResultOf(err) == backend.MasterAccepts
	m.refusals++
	m.lastErr, m.retryAt = err, now.Add(min(first<<min(m.refusals-1, 10), last))
}

// fillMinIdle opens connections up to MinIdle.
func (s *state) fillMinIdle(now time.Time) []effect {
	m := &s.minIdle
	if m.key == nil || now.Before(m.retryAt) || !s.undisturbed() || s.vacancies.blocksMinIdle(m.key, now) {
		return nil
	}
	var out []effect
	for s.conns.idle.len()+len(s.conns.cleanings)+s.conns.unclaimedDials < s.settings.MinIdle {
		mayLogIn := s.conns.open < s.limit() && s.reach.mayDial(m.key, s.settings.MaxParallelLogins) && !s.rateLimited()
		awaitsFirstLogin := !m.accepted && s.conns.unclaimedDials > 0
		if !mayLogIn || awaitsFirstLogin {
			break
		}
		s.conns.takeSlot()
		s.rate.Take(s.now)
		out = append(out, s.dial(nil, m.key))
	}
	return out
}

// status describes the refusals of the MinIdle login with key k for operators,
// or returns "".
func (m *minIdle) status(k *backend.Key) string {
	if m.refusals == 0 || k == nil {
		return ""
	}
	return fmt.Sprintf("min_idle: the server rejected user %q, database %q, %d times; next attempt at %s: %v",
		k.User, k.Database, m.refusals, m.retryAt.UTC().Format(time.RFC3339), m.lastErr)
}
