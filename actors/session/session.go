// Package session serves client connections. Each client has an actor, which decides where its
// login goes, what it requests from the bucket, and what happens to the backend when either side
// disconnects. The packages under internal move the bytes. See DESIGN.md.
package session

import (
	"errors"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Msg is a message to a session.
type Msg interface{ sessionMsg() }

// drain makes the session end as soon as its client is idle outside a
// transaction.
type drain struct{ Cause refusal.Cause } // a Cause of 0 means refusal.Draining

// Kill ends the session now.
type Kill struct{ Cause refusal.Cause }

type (
	// loginReceived delivers the client's LOGIN7 from the connection.
	loginReceived struct {
		login              *tds.Login7
		claimedUser        string // the unverified user name sent with SSPI or a token
		certificate        *login.Certificate
		identified         *credential.Login // the authenticated identity; nil for a SQL login or a relayed one
		refused            error             // why the client's authentication failed
		waitedForDirectory bool              // the login has already waited for the tenant directory to be reread
	}
	// loginResumed ends the wait of a login at the pause gate. Without an error, the login is routed now.
	loginResumed struct {
		login *loginReceived
		err   *refusal.Error
	}
	// granted is the bucket's reply to a request for a backend.
	granted struct {
		bucket.Grant
		releaseLogin func(kept uint64) // releases the login that the bucket has stored for this client
	}
	// connEnded reports that the client's connection has closed.
	connEnded struct {
		how bucket.GiveBack
		err error
	}
	// backendDied comes from the bucket: the server has closed the connection.
	backendDied struct{ lease *bucket.Lease }
	// rolledBack comes from the connection: a timeout has taken the backend from a client that
	// stays connected.
	rolledBack struct{ how bucket.GiveBack }
)

func (drain) sessionMsg()         {}
func (Kill) sessionMsg()          {}
func (loginReceived) sessionMsg() {}
func (loginResumed) sessionMsg()  {}
func (granted) sessionMsg()       {}
func (connEnded) sessionMsg()     {}
func (backendDied) sessionMsg()   {}
func (rolledBack) sessionMsg()    {}

// Discarded implements actor.Discarder. It releases the login that the bucket has stored, because
// the session stopped before it received the grant.
func (m granted) Discarded() {
	if m.releaseLogin != nil && m.Kept != 0 {
		m.releaseLogin(m.Kept)
	}
}

// Ref addresses a session.
type Ref = actor.Ref[Msg]

// Session is the actor of one client connection.
type Session struct {
	owner
	id        actor.ID // 0 until the actor has started
	srv       *Server
	conn      *client.Conn
	state     state
	pending   *pendingLogin
	ticket    login.Ticket
	rejection *refusal.Error // the error that the login gets; nil: the login is routed as usual
}

// options are the actor options of all sessions. The mailbox is small, because only a faulty peer
// could fill it.
var options = actor.With(actor.Mailbox(16))

// Started implements actor.Starter.
func (s *Session) Started(c *actor.Context[Msg]) {
	s.awaitRef()
	s.id = c.Self().ID()
	s.srv.sessions.add(c.Self(), s.conn)
}

// Receive implements actor.Actor.
func (s *Session) Receive(c *actor.Context[Msg], m Msg) {
	switch m := m.(type) {
	case connEnded:
		s.logEnd(m.err)
	case granted:
		if !s.handleGrant(c, &m) {
			return
		}
	}
	for _, e := range s.state.step(m) {
		s.do(c, e)
	}
}

// Stopped implements actor.Stopper: whatever ended the actor, the client's
// socket does not outlive it.
func (s *Session) Stopped(reason error) {
	s.conn.Abandon(reason)
	s.srv.sessions.remove(s.id)
	if s.state.identified {
		s.srv.identified.remove(s.id)
	}
	s.srv.admission.Leave(s.ticket)
	if !s.state.console {
		s.srv.countClient(-1)
	}
}

// Inspect implements actor.Inspector.
func (s *Session) Inspect() any {
	i := s.conn.Info()
	i.Stage = s.state.stage.String()
	return i
}

func (s *Session) do(c *actor.Context[Msg], e effect) {
	conn := s.conn
	switch e := e.(type) {
	case doAcquire:
		s.acquire(c, e.login)
	case doServe:
		conn.Go(func() { conn.Service().Start(bucket.Grant{Lease: e.lease}) })
	case doAnswerLogin:
		conn.Go(func() { conn.Service().Start(bucket.Grant{Answer: e.answer}) })
	case doBackendDied:
		conn.Go(func() { conn.Service().BackendLost(e.lease) })
	case doRefuse:
		conn.Go(func() { conn.Refuse(e.err) })
	case doRelease:
		conn.Usage.ChargeLease(e.lease)
		if conn.Bucket().Governor.Tell(bucket.Release{Session: s.id, Lease: e.lease, How: e.how}) != nil {
			c.Stop(errors.New("session: failed to release the server connection")) // the bucket then takes the lease back
		}
	case doEndConn:
		conn.Interrupt(e.cause)
	case doDrainConn:
		conn.Drain(e.cause, s.srv.drainDeadline())
	case doStop:
		c.Stop(e.reason)
	}
}
