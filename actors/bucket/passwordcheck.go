package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/backend"
)

// passwordCheckWait is how long a check may run before a tick answers its logins from the cache.
const passwordCheckWait = 500 * time.Millisecond

// passwordCheck is a password that the server must accept again, with the clients in transaction pooling that depend on
// it. See passwordtrust.go.
type passwordCheck struct {
	id   passwordID
	key  backend.Key // the pool key of the first such client
	from string      // that client's address

	waiting  []*Request          // logins that wait for the bucket's own login; they are pending, but not in the queue
	sessions map[actor.ID]func() // the unchecked sessions, each with the function that cancels its watch

	began    time.Time // when the bucket last began a login of its own; zero if it never has
	running  bool      // that login is in progress
	overdue  bool      // that login takes too long for clients to wait for it
	replaces bool      // that login has taken the slot of another connection
	passed   bool      // the server has accepted the password
}

// passwordState is a request's part in password checks.
type passwordState struct {
	check        *passwordCheck // set in the bucket's own login for that check, which has no session
	unchecked    *passwordCheck // set if the session was unchecked when the request arrived
	awaitedCheck bool           // the login has had its chance to wait for a check
}

// checkFor returns the check of the login r's password, which it adds if necessary.
func (p *passwordTrust) checkFor(r *Request) *passwordCheck {
	id := r.passwordID()
	c := p.checks[id]
	if c == nil || c.passed {
		c = &passwordCheck{id: id, key: r.Key, from: r.From, sessions: map[actor.ID]func(){}}
		p.checks[id] = c
	}
	return c
}

// answerLogin serves a new login whose response is in the cache. If the password is too old, the login first waits for a
// check, provided that one ends soon. The result is nil if r needs a connection.
func (s *state) answerLogin(r *Request) []effect {
	if !r.AnswerOnly || r.awaitedCheck || !s.hasStalePassword(r) || s.cachedLoginResponse(r, s.now) == nil {
		return s.replyFromCache(r, s.now)
	}
	c, out := s.passwords.checkFor(r), []effect{}
	if !c.running {
		login := &Request{Key: r.Key, Digest: r.Digest, From: r.From}
		if r.Login != nil {
			login.Login = new(*r.Login)
		}
		out = append(out, s.startPasswordCheck(c, login)...)
	}
	r.awaitedCheck = true
	if c.running && !c.overdue {
		c.waiting = append(c.waiting, r)
		return out
	}
	delete(s.pending, r.Session)
	return append(out, s.acquire(r, s.now)...)
}

// startPasswordCheck begins the bucket's own login for c, if a client could log in now without delaying another.
func (s *state) startPasswordCheck(c *passwordCheck, login *Request) (out []effect) {
	if !s.undisturbed() || s.reach.degraded() || !s.mayOpen(login) || s.rateLimited() {
		return nil
	}
	s.updateCatalogProtection(nil)
	out = s.recallAll(s.now) // as for any login
	if !s.hasSlotForLogin() || s.onlyReserveLeft() || s.onlyBackgroundSlotLeft() {
		return out
	}
	login.check = c
	login.AtOnce = true // state.refuse ends the check of a login that would have to be queued
	c.began = s.now
	c.running = true
	c.overdue = false
	c.replaces = s.conns.open == s.limit()
	s.recordLoginStart(login, s.now)
	return append(out, s.openFor(login)...)
}

// handleCheckResult handles the result of a dial that startPasswordCheck has caused.
func (s *state) handleCheckResult(d *dial, c *backend.Conn, err error) []effect {
	r := d.req
	out := s.recordDialEnd(d, err, s.now)
	switch {
	case isServerFull(err): // the cached response is still valid
	case err != nil:
		out = slices.Concat(out, s.handleLoginFailure(r, err, s.now), s.refuseLockedOut())
	default:
		s.recordOpened(c, r.loginID(), s.now)
		s.recordLoginSuccess(r, s.now)
		out = append(out, s.disposeOfCheck(d, c)...)
	}
	return slices.Concat(out, s.endPasswordCheck(r.check, err), s.serveNext())
}

// disposeOfCheck closes the connection of a check if the pool does not need it, and otherwise makes it idle.
func (s *state) disposeOfCheck(d *dial, c *backend.Conn) []effect {
	switch {
	case d.canceled:
		return []effect{s.conns.abort(c)}
	case !d.req.check.replaces && s.queue.waiting == 0 && s.conns.hasAtLeast(1, d.req):
		return []effect{s.close(c, "password checked")}
	}
	return s.makeIdle(c, s.now)
}

// endPasswordCheck ends the bucket's own login for c, with its error.
func (s *state) endPasswordCheck(c *passwordCheck, err error) []effect {
	c.running = false
	if c.passed && s.passwords.checks[c.id] == c {
		delete(s.passwords.checks, c.id)
	}
	return s.resumeLogins(c, err)
}

// resumeLogins ends the wait of c's logins. If the server has rejected the password, they all get its error.
func (s *state) resumeLogins(c *passwordCheck, err error) (out []effect) {
	waiting := c.waiting
	c.waiting = nil
	for _, r := range waiting {
		switch {
		case s.pending[r.Session] != r: // the client has left
		case logins.BadCredentials(err):
			out = append(out, s.refuse(r, err)...)
		default:
			delete(s.pending, r.Session)
			out = append(out, s.acquire(r, s.now)...)
		}
	}
	return out
}

// reviewPasswordChecks runs at each tick. It ends the waits for slow checks, and drops the checks that nobody needs. Once
// the pool has room, it tries the password of unchecked sessions, so that their first request need not wait for that.
func (s *state) reviewPasswordChecks() (out []effect) {
	for id, c := range s.passwords.checks {
		switch {
		case c.running && s.now.Sub(c.began) >= passwordCheckWait:
			c.overdue = true
			out = append(out, s.resumeLogins(c, nil)...)
		case c.running:
		case len(c.sessions) == 0:
			delete(s.passwords.checks, id)
		case c.began.IsZero():
			out = append(out, s.startPasswordCheck(c, &Request{Key: c.key, Digest: id.digest, From: c.from})...)
		}
	}
	return append(out, s.expirePasswordTrust()...)
}

// inherit takes over the unchecked sessions of a governor that panicked. Its logins have ended.
func (p *passwordTrust) inherit(old *passwordTrust) {
	*p = *old
	for _, c := range p.checks {
		c.running = false
		c.waiting = nil
	}
}
