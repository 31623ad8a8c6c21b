package bucket

import (
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/backend"
)

// The server may disable a login or change its password at any time. So a client that logs in with a password can use
// a pooled connection only if the server has accepted that password within Settings.TrustPasswordFor. Otherwise one
// server login checks the password for all such clients:
//
//   - In session pooling, the client's own login replaces an idle connection. Other logins wait for the result.
//   - In transaction pooling, the bucket logs in while the clients wait (passwordcheck.go). If that would take long, as in
//     a full pool, it answers from the cache. Such an unchecked session gets no pooled connection until the server has
//     accepted its password. Its first request needs a slot anyway, and uses that slot for the check.

// passwordID is a password, and where it is used. A contained database has its own users.
type passwordID struct {
	digest Digest
	to     destination
}

func (r *Request) passwordID() passwordID { return passwordID{r.Digest, destinationOf(&r.Key)} }

// acceptance is the server's latest acceptance of a password.
type acceptance struct {
	at       time.Time
	database string // where the login ended up; "" if that is unknown
}

// passwordTrust has the passwords that the server has just accepted, and those that it has yet to check.
type passwordTrust struct {
	accepted     map[passwordID]acceptance
	checks       map[passwordID]*passwordCheck
	unchecked    map[actor.ID]*passwordCheck // by session
	endedWatches []effect                    // the watches of sessions that are no longer unchecked
}

func newPasswordTrust() passwordTrust {
	return passwordTrust{accepted: map[passwordID]acceptance{}, checks: map[passwordID]*passwordCheck{}, unchecked: map[actor.ID]*passwordCheck{}}
}

// doCancelWatch stops the governor's watch on a session.
type doCancelWatch struct{ cancel func() }

func (doCancelWatch) effect() {}

// recordPasswordAccepted notes that the server has accepted a password when it opened c.
func (s *state) recordPasswordAccepted(c *backend.Conn, d Digest) {
	if s.settings.TrustPasswordFor == 0 || c.Key.Holder != nil {
		return
	}
	id, a := passwordID{d, destinationOf(&c.Key)}, acceptance{at: s.now}
	if c.Answer != nil {
		a.database = c.Answer.Database
	}
	s.passwords.accepted[id] = a
	s.passwords.pass(s.passwords.checks[id])
}

// recentAcceptance returns the acceptance of r's password, if that can still be trusted.
func (s *state) recentAcceptance(r *Request) (a acceptance, ok bool) {
	a, ok = s.passwords.accepted[r.passwordID()]
	return a, ok && s.now.Sub(a.at) < s.settings.TrustPasswordFor
}

// isPasswordLogin reports whether r is a client's login with a password that the bucket can see.
func (r *Request) isPasswordLogin() bool {
	return r.isAttempt() && !r.Background && r.Key.Holder == nil
}

// hasStalePassword reports whether r is a client's login whose password the server has not accepted recently.
func (s *state) hasStalePassword(r *Request) bool {
	if s.settings.TrustPasswordFor == 0 || !r.isPasswordLogin() {
		return false
	}
	_, recent := s.recentAcceptance(r)
	return !recent
}

// needsPasswordCheck reports whether only the age of its password keeps the login r from using the pool.
func (s *state) needsPasswordCheck(r *Request) bool {
	return s.hasStalePassword(r) && s.wasAccepted(r, s.now)
}

// hasFormerDefault reports whether a is a response from before the default database of r's login was changed.
func (s *state) hasFormerDefault(r *Request, a *backend.Answer) bool {
	if !r.isPasswordLogin() || r.Key.Database != "" || a == nil {
		return false
	}
	latest, recent := s.recentAcceptance(r)
	return recent && latest.database != a.Database
}

// isUnchecked reports whether r comes from a session whose password the server has yet to check.
func (r *Request) isUnchecked() bool { return r.unchecked != nil && !r.unchecked.passed }

// isVerifiedSession reports whether r may have any connection with its pool key, because of its session's login.
func (r *Request) isVerifiedSession() bool { return r.Trusted && !r.isUnchecked() }

// checkOwedBy returns the check that a session's requests must wait for, or nil.
func (p *passwordTrust) checkOwedBy(session actor.ID) *passwordCheck {
	if len(p.unchecked) == 0 {
		return nil
	}
	return p.unchecked[session]
}

// recordCachedLogin notes whether the session of r, which is answered from the cache, is unchecked. The governor keeps
// watching an unchecked session, in order to forget it when it stops.
func (s *state) recordCachedLogin(r *Request) {
	s.passwords.forgetSession(r.Session)
	if !s.hasStalePassword(r) {
		return
	}
	c := s.passwords.checkFor(r)
	c.sessions[r.Session] = r.cancelWatch
	r.cancelWatch = func() {}
	s.passwords.unchecked[r.Session] = c
}

// forgetSession drops a session from the unchecked ones.
func (p *passwordTrust) forgetSession(session actor.ID) {
	c := p.checkOwedBy(session)
	if c == nil {
		return
	}
	p.endedWatches = append(p.endedWatches, doCancelWatch{c.sessions[session]})
	delete(c.sessions, session)
	delete(p.unchecked, session)
}

// pass records that the server has accepted the password of c, which may be nil.
func (p *passwordTrust) pass(c *passwordCheck) {
	if c == nil || c.passed {
		return
	}
	c.passed = true
	for session := range c.sessions {
		p.forgetSession(session)
	}
	if !c.running { // endPasswordCheck drops a running check
		delete(p.checks, c.id)
	}
}

// checksInPlace reports whether the login r, in session pooling, could have an idle connection if its password were not
// too old. Its own login then replaces that connection, so that checks neither enlarge the pool nor take from other keys.
func (s *state) checksInPlace(r *Request) bool {
	return !r.Trusted && !r.Key.Transaction && s.needsPasswordCheck(r) && s.conns.idle.has(&r.Key)
}

// replaceOwnIdle closes the oldest idle connection with r's pool key, and gives r its slot.
func (s *state) replaceOwnIdle(r *Request) []effect {
	s.recordLoginStart(r, s.now)
	s.accounts.chargeInAdvance(r, s.now)
	s.reach.addPendingLogin(destinationOf(&r.Key))
	s.conns.slotRecipients = append(s.conns.slotRecipients, r)
	return []effect{doClose{conn: s.conns.idle.takeAt(s.conns.idle.stack(&r.Key), 0), slotRecipient: r, why: "password checked"}}
}

// sharesPasswordCheck reports whether r should wait for a login in progress, because that checks r's password.
func (s *state) sharesPasswordCheck(r *Request) bool {
	if !r.isUnchecked() && !s.checksInPlace(r) || r.expired(s.now) {
		return false
	}
	checks := func(o *Request) bool {
		if o == nil || o.Dedicated {
			return false
		}
		runsOwedCheck := r.isUnchecked() && (o.unchecked == r.unchecked || o.check == r.unchecked)
		return runsOwedCheck || o.passwordID() == r.passwordID()
	}
	return slices.ContainsFunc(s.conns.slotRecipients, checks) || slices.ContainsFunc(s.conns.dials, func(d *dial) bool { return !d.slow() && checks(d.req) })
}

// expirePasswordTrust drops old acceptances, and ends the watches that are no longer needed.
func (s *state) expirePasswordTrust() (out []effect) {
	p := &s.passwords
	maps.DeleteFunc(p.accepted, func(_ passwordID, a acceptance) bool { return s.now.Sub(a.at) >= s.settings.TrustPasswordFor })
	out, p.endedWatches = p.endedWatches, nil
	return out
}
