package session

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/console"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/actors/session/internal/sessionpool"
	"sluice.internal/sluice.git/actors/session/internal/tablecheck"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/auth/throttle"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// pendingLogin is a login from its arrival until the bucket has answered.
type pendingLogin struct {
	login7      *tds.Login7
	certificate *login.Certificate
	identified  *credential.Login     // the authenticated identity; nil for a SQL login or a relayed one
	mapped      bool                  // the server gets a configured login instead of the client's
	credential  credential.Credential // opens a dedicated connection; nil: use the LOGIN7's credentials
	charge      *login.Charge
	transaction *TransactionSettings // nil: session pooling
	observing   *Observing
	unpooled    string // why no pooling mode can share this login's connection; "" if it can be pooled
	// serverRecovery means that the client may get the server's own session recovery.
	serverRecovery bool
	recoveryKeys   recovery.Bound  // keys for the node's own session recovery in transaction pooling; may be nil
	password       string          // kept in case the client turns out to need a dedicated connection
	logonChecked   bool            // the logon triggers see the client's host name
	asPooled       *bucket.Request // in observe mode, the login and key that transaction pooling would use; may be nil
	key            backend.Key
	digest         bucket.Digest
}

// acquire routes and checks a login, and asks its bucket for a backend.
func (s *Session) acquire(c *actor.Context[Msg], m *loginReceived) {
	r, l := s.srv.Routing.Load(), m.login
	err, unavailable := s.rejection, s.srv.unavailable.Load()
	switch {
	case err != nil:
	case r.Console != nil && r.Console.Serves(l):
		err = s.openConsole(r.Console, l)
	case unavailable != nil:
		err = &refusal.Error{Cause: refusal.NodeUnavailable, Detail: *unavailable}
	case s.awaitDirectory(r, m), s.delayPausedLogin(m):
	default:
		s.pending = &pendingLogin{login7: l, certificate: m.certificate, identified: m.identified}
		var b *Bucket
		if b, err = s.route(r, m.claimedUser); err == nil {
			err = s.requestBackend(r, b)
		}
	}
	if err != nil {
		s.refuse(c, err)
	}
}

// refuse rejects a login whose request did not reach the bucket.
func (s *Session) refuse(c *actor.Context[Msg], err *refusal.Error) {
	s.endLogin(false)
	for _, e := range s.state.step(granted{Grant: bucket.Grant{Err: err.At(s.srv.Node, s.conn.Client().Bucket)}}) {
		s.do(c, e)
	}
}

func (s *Session) openConsole(con Console, l *tds.Login7) *refusal.Error {
	var op console.Operator
	err := s.checkPassword(throttle.Console, l, func() *refusal.Error {
		if op = con.Open(l, s.id, s.conn.Address().String()); op == nil {
			return &refusal.Error{Cause: refusal.LoginRejected, Detail: "user " + strconv.Quote(l.UserName)}
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.state.enterConsole()
	s.srv.countClient(-1) // console clients are not counted
	s.conn.Go(func() { console.Serve(s.conn, op, l, s.srv.Product) })
	return nil
}

// checkPassword runs verify, which checks a password on this node, subject to clients.failed_logins.
func (s *Session) checkPassword(realm throttle.Realm, l *tds.Login7, verify func() *refusal.Error) (err *refusal.Error) {
	throttled := s.srv.Passwords.Check(throttle.Source{Realm: realm, User: l.UserName, Address: s.conn.IP()}, l.Password, time.Now(), func() bool {
		err = verify()
		return err == nil
	})
	if throttled {
		return &refusal.Error{Cause: refusal.TooManyFailedLogins, Detail: "user " + strconv.Quote(l.UserName)}
	}
	return err
}

// mapLogin applies login.Map to the pending login.
func (s *Session) mapLogin(m *Mapping, b *Bucket) (configured *credential.Holder, err *refusal.Error) {
	p := s.pending
	apply := func() (refused *refusal.Error) {
		configured, refused = login.Map(m, s.srv.Credentials, p.login7, p.identified, b.target(), p.certificate)
		return refused
	}
	if m.On && p.identified == nil {
		err = s.checkPassword(throttle.Mapped, p.login7, apply)
	} else {
		err = apply()
	}
	return configured, err
}

// route finds the login's bucket, assigns the bucket and the timeouts to the client, and runs the
// admission checks.
//
// The argument claimed is the unverified user name that came with SSPI or a token. That user's access
// rules can reject the login, but never grant access.
func (s *Session) route(r *Routing, claimed string) (b *Bucket, err *refusal.Error) {
	l := s.pending.login7
	if b = r.Buckets[r.Route(l)]; b == nil {
		return nil, noRoute(l)
	}
	s.conn.Route(b.forClients())
	s.srv.setTimeouts(s.conn)
	if b.Disabled != nil && b.Disabled.Load() {
		return nil, &refusal.Error{Cause: refusal.Paused, Detail: "an operator has disabled the bucket for new clients"}
	}
	who := login.Applicant{User: l.UserName, Database: l.Database, Address: s.conn.IP(), Certificate: s.pending.certificate}
	if claimed != "" && r.Terms != nil {
		as, claimant := s.conn.Client(), who
		as.User, claimant.User = claimed, claimed
		if err := claimant.Check(new(r.Terms(as))); err != nil {
			return nil, err
		}
	}
	s.ticket, s.pending.charge, err = s.srv.admission.Admit(who, s.conn.Terms(), time.Now())
	return b, err
}

func noRoute(l *tds.Login7) *refusal.Error {
	return &refusal.Error{Cause: refusal.NoRoute, Detail: fmt.Sprintf("database %q, server %q, user %q", l.Database, l.ServerName, l.UserName)}
}

// requestBackend chooses the pooling mode, maps the credentials, and asks the bucket.
func (s *Session) requestBackend(r *Routing, b *Bucket) *refusal.Error {
	p, l := s.pending, s.pending.login7
	p.transaction, p.observing = b.Transaction, b.Observing
	if r.Pooling != nil {
		p.transaction, p.observing = r.Pooling(l, b) // must precede the mapping, which changes the user name
	}
	var resumes bool
	p.serverRecovery, resumes = s.serverRecovery(l)
	passesRecovery := p.transaction == nil && !r.Mapping.On
	unpooled := backend.Unpooled(l)
	if p.identified != nil {
		unpooled = login.Unpooled(*l)
		if !r.Mapping.On {
			p.credential = p.identified.Credential
		}
	}
	switch {
	case unpooled != "" && r.Mapping.On:
		return &refusal.Error{Cause: refusal.LoginNotSupported, Detail: strings.ReplaceAll(unpooled, "_", " ") + " with auth.mode mapped"}
	case unpooled != "":
		return s.requestDedicated(unpooled)
	case resumes && passesRecovery:
		return s.requestDedicated(backend.UnpooledRecovery)
	case p.transaction == nil || s.srv.Recovery == nil || !asksRecovery(l):
	case p.identified != nil:
		p.recoveryKeys = s.srv.identityRecovery(b.ID, p.identified.Identity, l.Database)
	default:
		p.recoveryKeys = s.srv.Recovery.Bind(recovery.Login{Bucket: b.ID, User: l.UserName, Password: l.Password, Database: l.Database})
	}
	configured, err := s.mapLogin(&r.Mapping, b)
	if err != nil {
		return err
	}
	match := s.srv.Match
	if p.transaction == nil {
		match = match.ForSessionPooling()
	}
	send, key := backend.Request(l, match)
	req := &bucket.Request{Key: key, Login: &send, Digest: s.srv.Credentials.Digest(b.ID, send.UserName, send.Password), From: s.conn.IP()}
	p.mapped = r.Mapping.On
	if configured != nil {
		req.Key.Holder = configured
		req.Credential, req.Digest = configured.Newest(time.Now())
		p.credential = req.Credential
	} else if p.identified != nil && !p.mapped {
		s.srv.identify(req, b.ID, p.identified)
		req.Outlast = p.transaction == nil && p.identified.EndsSessions
	}
	if p.observing != nil && (p.identified == nil || p.mapped) { // session pooling keeps no ticket or token
		pooled, key := backend.Request(l, s.srv.Match)
		backend.ForTransactionPooling(&pooled, &key)
		key.Holder = configured
		p.asPooled = &bucket.Request{Key: key, Login: &pooled, Digest: req.Digest}
	}
	if backend.MayUseEnclaves(l) {
		p.password = l.Password
	}
	l.Password = "" // req.Login has a copy
	if p.serverRecovery && passesRecovery {
		backend.Recover(req.Login, &req.Key)
	}
	if p.transaction == nil && match.HostName && b.Onlookers != nil {
		b.Onlookers.Admit(l.ClientPID, req.Login, &req.Key)
	}
	s.state.transactionPooling = p.transaction != nil
	if s.state.transactionPooling {
		backend.ForTransactionPooling(req.Login, &req.Key)
		req.AnswerOnly = true
		if triggers := p.transaction.StoredCode.Logon().Version; triggers != "" && match.DetectHost && !match.HostName {
			req.Logon, p.logonChecked = bucket.LogonCheck{HostName: l.HostName, Triggers: triggers}, true
		}
	}
	p.key, p.digest = req.Key, req.Digest
	return s.sendAcquire(req)
}

func asksRecovery(l *tds.Login7) bool {
	v, err := l.Version.Normalize()
	_, asked := l.Feature(tds.FeatureSessionRecovery)
	return asked && err == nil && v.AtLeast(tds.V74)
}

// serverRecovery reports whether the client may use SQL Server's own session recovery. The second
// result is true if the login carries a server's recovery data from an earlier session. Both results
// are false for data that a node has sealed, because a server cannot read it.
func (s *Session) serverRecovery(l *tds.Login7) (allowed, resumes bool) {
	if !asksRecovery(l) || s.srv.Recovery == nil || s.conn.Lane() != nil {
		return false, false
	}
	data, _ := l.Feature(tds.FeatureSessionRecovery)
	if len(data) == 0 {
		return true, false
	}
	d, err := tds.DecodeRecoveryData(data)
	resumes = err == nil && !recovery.Sealed(d)
	return resumes, resumes
}

// requestDedicated switches the login to a dedicated connection, and asks the bucket for a slot in
// which to open it. It logs the reason once for each combination of bucket and reason.
func (s *Session) requestDedicated(why string) *refusal.Error {
	p, l, id := s.pending, s.pending.login7, s.conn.Bucket().ID
	s.conn.Pins.BeginDedicated(why, s.conn.Bucket().Pins)
	if p.observing != nil {
		p.observing.Unpooled(l.AppName, why).Inc()
	}
	if _, known := s.srv.loggedUnpooled.LoadOrStore([2]string{id, why}, true); !known {
		s.srv.Log.Info("login cannot be pooled; using dedicated connections", "bucket", id, "why", why, "user", l.UserName, "app", l.AppName)
	}
	if why != backend.UnpooledRecovery { // this reason does not apply to transaction pooling, which has its own recovery
		p.unpooled = why
	}
	p.transaction, s.state.transactionPooling = nil, false
	_, key := backend.Request(l, s.srv.Match)
	return s.sendAcquire(&bucket.Request{Key: key, Dedicated: true})
}

// sendAcquire sends the login's backend request to the bucket's governor.
func (s *Session) sendAcquire(req *bucket.Request) *refusal.Error {
	governor := s.conn.Bucket().Governor
	req.Session = s.id
	s.conn.Charge(req)
	s.conn.Usage.BeginWait(req)
	key := req.Key // the governor may change req
	leave := func(kept uint64) { _ = governor.Tell(bucket.Left{Key: key, Digest: req.Digest, Kept: kept}) }
	reply := actor.ReplyTo(s.ref, func(g bucket.Grant) Msg { return granted{g, leave} })
	if err := governor.Tell(bucket.Acquire{Request: req, Watch: s.owner.Watch, Reply: reply, Died: &s.owner}); err != nil {
		return s.conn.Unreachable(err)
	}
	return nil
}

// handleGrant handles the bucket's reply and ends the pending login. On success it starts serving the
// client in its pooling mode.
//
// If the reply is backend.ErrEnclaves, the client cannot be pooled. handleGrant then requests a
// dedicated connection instead, and returns false. It also returns false if it refuses the login itself.
func (s *Session) handleGrant(c *actor.Context[Msg], g *granted) bool {
	p := s.pending
	s.conn.Usage.EndWait(g.Grant, time.Now())
	switch {
	case s.refuseUnencrypted(c, g):
		return false
	case errors.Is(g.Err, backend.ErrEnclaves) && s.state.stage == stageAcquiring:
		p.login7.Password = p.password
		if err := s.requestDedicated(backend.UnpooledEnclaves); err != nil {
			s.refuse(c, err)
		}
		return false
	case g.Err != nil:
	case p.transaction != nil:
		l := &txpool.Login{Login7: p.login7, Key: p.key, Digest: p.digest, Match: s.srv.Match, Mapped: p.mapped, Kept: g.Kept, Recovery: p.recoveryKeys}
		l.LogonChecked = p.logonChecked
		s.conn.Serve(txpool.New(s.conn, p.transaction, l))
		s.srv.noteUnconverted(s.conn)
		s.state.identified = p.identified != nil
		if s.state.identified {
			s.srv.identified.add(member{s.ref, s.conn}, p)
		}
	default:
		l := &sessionpool.Login{Login7: p.login7, Timeout: s.srv.limits().loginTimeout, Recovery: p.serverRecovery, Observing: p.observing, Unpooled: p.unpooled}
		l.Credential = p.credential
		l.Match = s.srv.Match
		if g.Lease.Conn == nil {
			l.CheckServer = s.checkEncryption
		} else if r := p.asPooled; r != nil {
			l.ForTableCheck = tablecheck.Store(s.conn.Bucket().Governor, r.Login, r.Key, r.Digest)
		}
		s.conn.Serve(sessionpool.New(s.conn, g.Lease, l))
	}
	if g.Err == nil {
		s.noteAccepted()
	}
	s.endLogin(g.Err == nil)
	return true
}

// endLogin drops the pending login, if there is one, once its outcome is known.
func (s *Session) endLogin(accepted bool) {
	if s.pending != nil {
		s.srv.admission.Settle(s.pending.charge, accepted, time.Now())
	}
	s.pending = nil
}
