package bucket

import (
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// This file handles credentials that stop working while their clients are connected: a changed
// password, a disabled login, or an expired ticket.

// Revoked reports that the server refuses a password that it used to accept. A governor passes
// it to Config.Revoked, and the governors of the other nodes receive it as a message.
type Revoked struct {
	User     string `json:"user"`
	Database string `json:"database"`
	Hint     uint32 `json:"hint"` // a short hash of the password; see logins.Hint
	// Everywhere means that a test login has shown the password to be changed, and not only
	// refused by one contained database.
	Everywhere bool `json:"everywhere,omitempty"`
}

// ResetRefused tells a governor that the server refused to reset a connection of a user.
type ResetRefused struct {
	User   string
	Number int32 // the server's error number
}

func (Revoked) bucketMsg()      {}
func (ResetRefused) bucketMsg() {}

// doAnnounceRevoked calls Config.Revoked.
type doAnnounceRevoked struct{ Revoked }

func (doAnnounceRevoked) effect() {}

// credentials returns the login ID and credential with which to open a connection for r. A client
// that is logging in, or is unchecked, uses its own. A connected client uses the newest ones stored
// for its pool key. That gives it no new access, because it already shares that key's connections.
func (s *state) credentials(r *Request) (logins.ID, credential.Credential) {
	id, c := r.loginID(), r.Credential
	switch {
	case !r.isVerifiedSession():
	case r.Key.Holder != nil:
		c, id.Digest = r.Key.Holder.Newest(s.now)
	default:
		id.Digest = s.logins.Newest(id)
	}
	id.Key.Database = r.Key.Database
	return id, c
}

// keepCredential saves the credential of a successful login, so that connections can be
// opened for connected clients with the same identity. Session pooling does not need it.
func (r *Request) keepCredential() {
	if r.Credential != nil && !r.Trusted && r.Key.Transaction {
		r.Key.Holder.Keep(r.Credential, r.Digest)
	}
}

// expiresTooSoon reports whether the credential that opened c expires too soon for r.
func (r *Request) expiresTooSoon(c *backend.Conn) bool {
	return !c.Expires().IsZero() && (c.Retired() || r.Outlast && credential.Outlasts(r.Credential.Expires(), c.Expires()))
}

// irreplaceable reports whether c is a shared connection whose identity has no valid credential
// left. c still works, but no connection could be opened in its place.
func irreplaceable(c *backend.Conn, now time.Time) bool {
	return c.Key.Transaction && c.Key.Holder.Outlived(now)
}

// countConnection adds delta to the number of open connections of c's identity (Key.Holder).
func countConnection(c *backend.Conn, delta int32) {
	if c.Key.Transaction && c.Key.Holder != nil {
		c.Key.Holder.Connections.Add(delta)
	}
}

// untrack removes c from a governor's open connections, if it is one of them.
func untrack(open map[*backend.Conn]struct{}, c *backend.Conn) {
	if _, ok := open[c]; ok {
		delete(open, c)
		countConnection(c, -1)
	}
}

// awaitsOpenConnection reports whether r should wait for an existing connection, because its
// credential has expired and cannot open a new one.
//
// Pinned clients may hold all of those connections, so r waits for only half of its queue timeout.
// It then attempts a login, which fails. A login error makes the client present a new credential.
// After a queue timeout, the client would keep the old credential and time out again.
func (s *state) awaitsOpenConnection(r *Request) bool {
	return r.Trusted && r.Key.Holder.Outlived(s.now) && s.now.Sub(r.arrived) < r.deadline.Sub(r.arrived)/2 && s.conns.hasAtLeast(1, r)
}

func (s *state) loginPermission(r *Request) (logins.Permission, Digest) {
	id, _ := s.credentials(r)
	if r.Trusted {
		return s.lockout.ForNode(id, s.now), id.Digest
	}
	return s.lockout.ForClient(id), id.Digest
}

// maySendPassword reports whether a login with r's password may start now. To avoid an account
// lockout, some passwords are tried by one login at a time. A slow login does not count for that
// rule, because its database may be the cause of the delay.
func (s *state) maySendPassword(r *Request) bool {
	if s.sharesPasswordCheck(r) {
		return false
	}
	p, digest := s.loginPermission(r)
	if p != logins.Alone {
		return p == logins.Parallel
	}
	return !s.awaitsChecks(r, digest) && !slices.ContainsFunc(s.conns.dials, func(d *dial) bool { return d.req != nil && d.req.Digest == digest && !d.slow() })
}

// lockedOut reports whether a connected client's request can never be served: its password is
// revoked, and no connection that it may use is open.
func (s *state) lockedOut(r *Request, connected func(backend.Key) bool) bool {
	if !r.Trusted || !s.lockout.Restricts() {
		return false
	}
	p, _ := s.loginPermission(r)
	return p == logins.Never && (r.isUnchecked() || !connected(r.Key))
}

// refuseLockedOut refuses the waiting requests that can neither log in nor wait
// for a connection with their pool key.
func (s *state) refuseLockedOut() (out []effect) {
	if !s.lockout.Restricts() || s.queue.waiting == 0 {
		return nil
	}
	connected := s.conns.hasKey()
	for _, r := range s.queuedRequests() {
		if s.lockedOut(r, connected) {
			out = append(out, s.cancelRequest(r)...)
			out = append(out, s.refuse(r, errLoginUnknown)...)
		}
	}
	return out
}

// mayWaitAfterCredentialFailure reports whether r, whose login has failed with err, can wait for a connection that
// is already open. SQL Server keeps existing sessions when a password changes or a KDC is down.
func (s *state) mayWaitAfterCredentialFailure(r *Request, err error) bool {
	switch {
	case !r.Trusted || r.finished || r.expired(s.now):
		return false
	case credentialFailed(err, credential.Outdated):
		_, renewed := s.credentials(r)
		return renewed != nil && r.Credential != nil && credential.Outlasts(renewed.Expires(), r.Credential.Expires()) || s.awaitsOpenConnection(r)
	case credentialFailed(err, credential.Unavailable):
		return s.conns.hasKey()(r.Key)
	}
	return logins.BadCredentials(err) && !s.lockedOut(r, s.conns.hasKey())
}

func credentialFailed(err error, kind credential.Kind) bool {
	e, ok := errors.AsType[*credential.Error](err)
	return ok && e.Kind == kind
}

// recordLoginRefusal updates the login cache after r's login has failed. If the server used to
// accept the password, it also revokes the password, prepares a test login and notifies the other
// nodes.
func (s *state) recordLoginRefusal(r *Request, err error) (out []effect) {
	id := r.loginID()
	if credentialFailed(err, credential.Unavailable) && r.Trusted && s.conns.hasKey()(r.Key) {
		s.lockout.Suspect(id.Key.User) // the requests that wait try again at the next tick
	}
	everywhere := s.showsChangedPassword(r, err)
	if logins.BadCredentials(err) && id.Key.Holder != nil {
		id.Key.Holder.Refused(id.Digest)
	}
	if logins.BadCredentials(err) && s.wasAccepted(r, s.now) && s.lockout.Revoke(id.Digest, r.Key.Database, everywhere, s.now) {
		out = s.checkIdleForPasswordTest(id.Key.User, id.Digest)
		login := r.Login
		if login == nil {
			login = s.logins.Load(id)
		}
		if login != nil && id.Key.Holder == nil { // only a password can lock an account
			out = append(out, doAnnounceRevoked{Revoked{User: id.Key.User, Database: r.Key.Database, Hint: logins.Hint(id.Key.User, login.Password), Everywhere: everywhere}})
		}
	}
	if r.checksLogon() && !logins.BadCredentials(err) { // the cached response stays valid for other computers
		id = r.logonID()
	}
	if logins.NamesAccountState(err) {
		s.lockout.Confirm(id.Digest, r.Key.Database)
	}
	if logins.BadCredentials(err) && s.lockout.AwaitsSecondAttempt(id.Digest, r.Key.Database) {
		s.logins.Doubt(id)
	} else {
		s.logins.Refused(id, err)
	}
	return out
}

// applyRevocation revokes a password that the server has refused on another node. If that node has
// yet to test the password, this node delays the user's logins until the next tick. Otherwise every
// node of the fleet would run the test. Waiting requests that can no longer be served are refused.
func (s *state) applyRevocation(m Revoked) (out []effect) {
	s.logins.Reverify(m.User)
	for _, digest := range s.logins.Matching(m.User, m.Hint) {
		if s.lockout.Revoke(digest, m.Database, m.Everywhere, s.now) && !m.Everywhere {
			s.lockout.Suspect(m.User)
			s.lockout.Heard(digest, m.Database)
			out = append(out, s.checkIdleForPasswordTest(m.User, digest)...)
		}
	}
	return append(out, s.refuseLockedOut()...)
}

// handleResetRefused stops trusting a user's cached credentials if the server has rejected the login
// at a reset.
func (s *state) handleResetRefused(m ResetRefused) {
	if !logins.RejectsLogin(m.Number) {
		return
	}
	s.logins.Reverify(m.User)
	if s.entitlement.governed {
		s.lockout.Suspect(m.User)
	}
}

// handleCleanFailure handles the server's refusal of a reset that the bucket sent; see handleResetRefused.
func (s *state) handleCleanFailure(c *backend.Conn, err error) {
	if refused := (*tds.ServerError)(nil); errors.As(err, &refused) {
		s.handleResetRefused(ResetRefused{User: c.Key.User, Number: refused.Number})
	}
}
