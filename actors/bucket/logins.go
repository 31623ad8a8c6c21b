package bucket

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/internal/refusal"
)

var (
	// errLoginUnknown means that a session's login is no longer stored.
	errLoginUnknown = errors.New("bucket: the login is no longer cached")
	// errThrottled rejects a login that is throttled after too many failures.
	errThrottled = errors.New("bucket: too many failed logins")
)

func (r *Request) loginID() logins.ID {
	id := logins.ID{Key: r.Key, Digest: r.Digest}
	id.Key.ProcessID = 0
	if r.HostName != "" {
		id.Key.HostName = ""
	}
	if r.LoginDatabase != "" || r.DefaultDatabase {
		id.Key.Database, id.Key.Server = r.LoginDatabase, ""
	}
	return id
}

func (m Left) loginID() logins.ID { return logins.ID{Key: m.Key, Digest: m.Digest} }

func (r *Request) attempt() logins.Attempt { return logins.Attempt{ID: r.loginID(), From: r.From} }

// isAttempt reports whether r is subject to throttling: it is a client's login, and
// the bucket sees the server's response to it.
func (r *Request) isAttempt() bool { return !r.Trusted && !r.Dedicated }

// hasVerifiedLogin reports whether r's credentials are verified, so that it may have a connection without a login.
func (s *state) hasVerifiedLogin(r *Request, now time.Time) bool {
	if r.Trusted {
		return !r.isUnchecked()
	}
	return s.wasAccepted(r, now) && !s.hasStalePassword(r)
}

// wasAccepted reports whether the server has accepted r's login before: for r's session, or within Settings.ReverifyAfter.
func (s *state) wasAccepted(r *Request, now time.Time) bool {
	return r.Trusted || s.logins.Proven(r.loginID(), now) && !s.awaitsLogonCheck(r, now)
}

// throttled reports whether a login for r must not reach the server now.
func (s *state) throttled(r *Request, now time.Time) bool {
	return r.isAttempt() && s.throttle.Throttled(r.attempt(), now) && !s.needsPasswordCheck(r)
}

// recordLoginStart counts r's login toward the login rate limit. A client's own login is also
// reported to the throttle.
func (s *state) recordLoginStart(r *Request, now time.Time) {
	s.rate.Take(s.now)
	s.reach.refused.recordStart(r, s.now)
	if r.isAttempt() {
		s.throttle.Started(r.attempt(), now)
	}
}

// recordLoginSuccess stores r's login after the server has accepted it. A client's own login also
// resets its failure counts in the throttle.
func (s *state) recordLoginSuccess(r *Request, now time.Time) {
	if r.isAttempt() {
		s.throttle.Accepted(r.attempt(), now)
	}
	if r.checksLogon() {
		s.logins.Accepted(r.logonID(), now)
	}
	s.logins.Store(r.loginID(), r.Login)
}

// handleLoginFailure records that r's login has failed. If the server rejected the credentials, it
// also refuses the queued logins with the same credentials and pool key, because they would get the
// same error.
func (s *state) handleLoginFailure(r *Request, err error, now time.Time) (out []effect) {
	out = s.recordLoginRefusal(r, err)
	if !r.isAttempt() || !logins.BadCredentials(err) {
		return out
	}
	s.throttle.Refused(r.attempt(), now)
	var same []*Request
	s.queue.ask(func(q *queue.State[*Request]) {
		for o := range q.All() {
			if o.isAttempt() && o.Digest == r.Digest && o.Key == r.Key {
				same = append(same, o)
			}
		}
	})
	for _, o := range same {
		out = append(out, s.cancelRequest(o)...)
		out = append(out, s.refuse(o, err)...)
	}
	return out
}

func (g *governor) tooManyFailedLoginsError() error {
	return &refusal.Error{Cause: refusal.TooManyFailedLogins, Bucket: g.cfg.ID, Node: g.cfg.Node, Err: errThrottled}
}
