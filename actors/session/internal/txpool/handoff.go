package txpool

import (
	"errors"
	"syscall"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/session/internal/deferred"
	"sluice.internal/sluice.git/actors/session/internal/lastvalues"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/serverstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// A connection is always reset when it passes from one client to another. No analysis of
// SQL text takes part in that decision. claim sets needsReset, the first message on the
// connection carries the reset bit (a query of the node, or the request), and only the
// server's acknowledgement clears the flag. The reset may also be sent ahead (ahead.go).

// backendSession is what is known of the server session behind a shared connection.
type backendSession struct {
	needsReset bool   // the next message must carry the reset bit
	user       uint32 // resets.count of the owner when it last used the connection
	// needsCleaning: the bucket must run backend.Conn.Clean when the connection returns.
	needsCleaning bool
	neutral       bool // it has not logged in to its owner's database, see databases.go
	routed        bool // it is neutral, and its server is one of several

	owedLevel uint8 // an isolation level that the owner was given without the server; 0: none

	settings statement.Settings
	prepared *prepared.Cache
	recovery statement.Recovery
	reports  serverstate.Tracker
	raw      syscall.RawConn // of the connection, nil until it was taken

	values lastvalues.Backend

	spare     deferred.Spare // see spare.go
	ahead     setupAhead     // while backend.Session.Unread
	checkouts checkouts
}

// session returns the state of the client's backend, making it on first use.
func (p *Pool) session() *backendSession {
	c := p.lease.Conn
	s, ok := c.Session.State.(*backendSession)
	if !ok {
		s = &backendSession{prepared: p.settings.Statements.NewCache(), reports: serverstate.NewTracker(c.Answer.Features)}
		c.Session.State = s
	}
	return s
}

// Resetting implements backend.SessionState.
func (s *backendSession) Resetting() { s.prepared.Forget() }

// Cleaned implements backend.SessionState.
func (s *backendSession) Cleaned() {
	s.needsReset, s.needsCleaning, s.settings, s.spare = false, false, statement.Settings{}, deferred.Spare{}
	s.values.Cleaned()
	s.takeAhead(false)
	s.recovery.Reset()
	s.reports.Clear()
}

// resetReported is called for ENVCHANGE 18, after which the server reports changes from the login's state.
func (s *backendSession) resetReported() {
	s.recovery.Reset()
	s.reports.Reset()
}

func isResetAck(t tds.Token, body []byte) bool {
	return t == tds.TokenEnvChange && len(body) > 0 && tds.EnvType(body[0]) == tds.EnvResetConnection
}

// report records a token if it describes the server's session.
func (s *backendSession) report(t tds.Token, body []byte) error {
	if isResetAck(t, body) {
		s.resetReported()
	}
	if t != tds.TokenSessionState {
		return nil
	}
	state, err := tds.DecodeSessionState(body)
	if err != nil {
		return err
	}
	s.recovery.Apply(state)
	s.reports.Report(state)
	return nil
}

// requireReset makes the next message on the connection carry the reset bit.
func (s *backendSession) requireReset() {
	s.needsReset = true
	s.values.ResetDue()
	s.prepared.Forget()
}

// claim makes the client the owner of a connection that it was just granted. Successive
// users of one connection in a driver's pool count as different clients.
func (p *Pool) claim(c *backend.Conn, s *backendSession, want *statement.Settings) {
	me := uint64(p.conn.Owner().ID())
	if s.checkouts.resumed = c.Session.Owner == me && s.user == p.resets.count; s.checkouts.resumed {
		return
	}
	s.routed = c.Key.Server != ""
	if s.neutral = c.Key.Database != p.login.key.Database; c.Session.Owner != 0 {
		s.requireReset()
	} else if s.neutral {
		s.settings = s.settings.WithDatabase(backend.NeutralDatabase)
	}
	if c.Session.Owner != me {
		s.checkouts.handOver(want.Fingerprint())
	}
	c.Session.Owner, s.user = me, p.resets.count
	p.values.TakeOver(&s.values)
}

// resetAcknowledged records that the server has reset the session.
func (p *Pool) resetAcknowledged(s *backendSession) {
	s.needsReset, s.settings = false, p.login.afterReset(s)
	p.values.BackendReset(&s.values)
}

// reportRefusedReset tells the bucket if the server has refused a reset, because the login may
// have been disabled or its password changed.
func (p *Pool) reportRefusedReset(found *response.Summary) {
	if found.RefusedReset(p.conn.Version()) {
		_ = p.conn.Bucket().Governor.Tell(bucket.ResetRefused{User: p.login.key.User, Number: found.Number()})
	}
}

var errNotReset = errors.New("session: a reset was not acknowledged")

// checkReset is called before any part of a response goes to the client. It returns
// errNotRun if another connection can serve the request, and errNotReset if the request
// may have run in another client's session.
func (f *relayedResponse) checkReset(packets []byte) error {
	r, p, found := f.r, f.r.pooling, &f.found
	if found.Reset || !r.run.resetsFirst && !r.msg.reset {
		return nil
	}
	p.reportRefusedReset(found)
	explicit := response.AcknowledgesResets(p.conn.Version())
	refused := found.RefusedReset(p.conn.Version())
	switch {
	case refused && !r.run.long && r.run.fresh:
		return errNotRun
	case !refused && !explicit && !r.msg.ignored:
		found.Reset = true
	case !r.run.resetsFirst:
	case found.Killed() && len(packets) > tds.HeaderSize && tds.Token(packets[tds.HeaderSize]) == tds.TokenError:
		// The client gets nothing but the server's error, and the backend is closed.
	case p.control.cancelling(): // an attention can make the reset fail
		return errNotRun
	default:
		return errNotReset
	}
	return nil
}
