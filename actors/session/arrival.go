package session

import (
	"errors"
	"fmt"
	"net"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/passed"
)

// errRefused means that the configuration would refuse the login of an arriving client.
var errRefused = errors.New("the configuration refuses the client")

// Arrival is a client that another process of the node has offered. It has no actor and is not registered,
// so nothing uses its socket. Call either Commit or Abort, before the Server is closed.
type Arrival struct {
	session  *Session
	socket   net.Conn
	service  *txpool.Client
	identity *pendingLogin // Commit adds it to Server.identified; nil for a login with a password
}

// Arrive builds a session from a Departure's State. It neither uses the socket nor logs in to a
// server. After an error, the client stays with the other process, and the caller still owns the socket.
func (s *Server) Arrive(state []byte, socket net.Conn) (*Arrival, error) {
	p, err := passed.Decode(state)
	if err != nil {
		return nil, err
	}
	defer clear(p.Login.Stored)
	a := &Arrival{session: &Session{srv: s}, socket: socket}
	if err := a.importConnection(p); err != nil {
		return nil, err
	}
	r, conn := s.Routing.Load(), a.session.conn
	b, settings, err := a.route(r, &p.Connection)
	if err != nil {
		return nil, err
	}
	l, err := s.importLogin(r, b, p)
	if err != nil {
		return nil, err
	}
	a.service, err = txpool.Import(conn, settings, &l.Login, &l.stored, p)
	if err != nil {
		return nil, err
	}
	if l.identity != nil {
		a.identity = &pendingLogin{identified: &credential.Login{Identity: *l.identity}, mapped: l.Mapped, key: l.Key}
	}
	s.countClient(1)
	return a, nil
}

func (a *Arrival) importConnection(p *passed.Client) error {
	s := a.session
	if why := s.srv.tlsPolicy().Refusal(resident.Security(p.Connection.Security)); why != "" {
		return fmt.Errorf("%w: %s", errRefused, why)
	}
	var lane *mars.Lane
	if p.MARS != nil {
		if !s.srv.limits().offersMARS() {
			return errors.New("the client uses MARS, and proxy.mars_memory is 0")
		}
		lane = mars.New(a.socket, (*marsClient)(s), &s.srv.MARS)
		if err := lane.Import(p.MARS); err != nil {
			return err
		}
	}
	s.conn = client.New(s.srv.clientHost(), &s.owner, a.socket)
	return s.conn.Import(p, lane)
}

// route assigns the client to the bucket that has verified its login. That bucket may have been renamed
// since. If the login is now routed elsewhere, the gate moves the client before its next request.
func (a *Arrival) route(r *Routing, p *passed.Connection) (*Bucket, *TransactionSettings, error) {
	conn := a.session.conn
	who, _ := conn.Login()
	b := r.Buckets[p.Bucket]
	if b == nil {
		b = r.Buckets[r.Route(routedLogin(who))]
		if b == nil || b.FormerID != p.Bucket && (b.Server == "" || b.Server != p.BucketServer) {
			return nil, nil, fmt.Errorf("bucket %s has been removed", p.Bucket)
		}
	}
	conn.Route(b.forClients())
	switch t := conn.Terms(); {
	case t == nil:
	case t.Forbidden:
		return nil, nil, fmt.Errorf("%w: its user may not access bucket %s", errRefused, b.ID)
	case t.Certificate != "" && t.Certificate != p.CertificateRule:
		return nil, nil, errors.New("the rule for the client's certificate has changed")
	}
	settings := r.poolingSettings(who, b)
	if settings == nil && r.Unconverted != nil {
		settings = r.Unconverted(routedLogin(who), b)
	}
	if settings == nil {
		return nil, nil, errors.New("the client would get session pooling")
	}
	return b, settings, nil
}

// Commit starts to serve the client. The other process must have committed its Departure.
func (a *Arrival) Commit() {
	s, srv := a.session, a.session.srv
	s.state = state{stage: stageServing, transactionPooling: true, identified: a.identity != nil}
	s.ticket = srv.admission.Count(s.conn.IP(), s.conn.Terms())
	s.conn.Host().Links.Prepare(a.socket)
	s.conn.Serve(a.service)
	s.started.Lock() // the actor cannot stop before the session is listed
	defer s.started.Unlock()
	s.ref = actor.Spawn(srv.System, "session", func() actor.Actor[Msg] { return s }, options)
	if a.identity != nil {
		srv.identified.add(member{s.ref, s.conn}, a.identity)
	}
	srv.sessions.add(s.ref, s.conn)
	srv.setTimeouts(s.conn)
	srv.noteUnconverted(s.conn)
	s.noteAccepted()
	s.conn.StartParked()
}

// Abort frees the session, and closes this process's copy of the socket.
func (a *Arrival) Abort() {
	a.service.Discard()
	a.session.srv.countClient(-1)
	_ = a.socket.Close()
}
