package session

import (
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/idle"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/tds"
)

// Server serves the client connections that it is given. Its exported fields are
// set before the first, but for Routing.
type Server struct {
	System      *actor.System
	Node        string
	Log         *slog.Logger
	Metrics     *Metrics
	Credentials *Credentials
	// Routing is replaced as a whole by a reload.
	Routing atomic.Pointer[Routing]

	Encryption   tds.Offer // to clients of TDS 7.x
	Strict       bool      // TDS 8.0 is served
	LoginTimeout time.Duration
	// MaxHandshakes is how many TLS handshakes are worked on at a time, 0 any number.
	// It is set before SetTLS is called.
	MaxHandshakes int
	CleanTimeout  time.Duration // for the answer to an attention whose client is gone
	ErrorStyle    refusal.Style
	Match         backend.Match
	Product       tds.ProductVersion // in PRELOGIN answers
	Recovery      *recovery.Keys     // of sessions that clients can take to another node; nil: they cannot
	Balancers     []netip.Prefix     // that may tell whom they connect for, by the PROXY protocol
	// AddressAsHost replaces the host name that clients log in with by their address.
	AddressAsHost bool
	// MARS is for results that clients with MARS leave unread while they go on with other
	// requests.
	MARS mars.Memory

	// LetGo closes idle connections in a database of a bucket's server, on all
	// nodes, and waits until that is done, for a moment at most; nil: nobody does.
	LetGo func(bucket, database string)

	// Poller waits for clients that are idle, and for the servers of connections that
	// sessions open themselves.
	Poller *idle.Poller

	Serving     sync.WaitGroup // goroutines that serve clients
	sessions    registry
	branches    registry // that serve requests of clients with MARS beside others
	admission   login.Admission
	gate        gateStates
	tls         login.TLS
	storms      stormLog
	parker      atomic.Pointer[sweeper]
	timekeeper  atomic.Pointer[sweeper]
	finished    atomic.Uint64 // clients that could be in the log's sample
	unavailable atomic.Pointer[string]
	drainBy     atomic.Pointer[time.Time]
	unpooled    sync.Map // the buckets and reasons for which a dedicated connection was logged
	conns       atomic.Int64

	hostOnce sync.Once
	host     client.Host
}

// Accept serves a client's connection, which is the session's from then on.
func (s *Server) Accept(conn net.Conn) Ref { return s.accept(conn, nil) }

// TurnAway takes a connection only to tell its client why it cannot stay: that is
// possible when it has sent its login.
func (s *Server) TurnAway(conn net.Conn, why *refusal.Error) { s.accept(conn, why) }

// SetUnavailable makes the node refuse all logins but those to its console, with a reason. An
// empty reason ends that.
func (s *Server) SetUnavailable(why string) {
	if why == "" {
		s.unavailable.Store(nil)
	} else {
		s.unavailable.Store(&why)
	}
}

func (s *Server) accept(conn net.Conn, turnedAway *refusal.Error) Ref {
	a := &Session{srv: s, turnedAway: turnedAway}
	a.conn = client.New(s.clientHost(), &a.owner, conn)
	s.countClient(1)
	a.start(s.System, "session", a)
	a.conn.Go(func() { a.greet(conn) })
	return a.ref
}

// clientHost returns the part of the Server that connections use.
func (s *Server) clientHost() *client.Host {
	s.hostOnce.Do(func() {
		s.host = client.Host{
			Node: s.Node, Log: s.Log, Metrics: s.Metrics, ErrorStyle: s.ErrorStyle, Grace: s.CleanTimeout,
			Poller: s.Poller, Serving: &s.Serving, CloseIdle: s.LetGo, Misplaced: s.misplaced, Gate: (*serverGate)(s),
			Terms: func() (func(Client) Terms, uint64) {
				r := s.Routing.Load()
				return r.Terms, r.Generation
			},
		}
	})
	return &s.host
}

func (s *Server) countClient(n int64) {
	s.conns.Add(n)
	s.Metrics.Clients.Add(n)
}

// Connections is the number of client connections that are open.
func (s *Server) Connections() int { return int(s.conns.Load()) }

// List returns the first n sessions of a bucket, or of all with bucket "", in
// the given order, and how many there are in all. It looks at each session but
// keeps no more than n. By ByPinned only sessions with pins are counted.
func (s *Server) List(bucket string, order Order, n int) (found []Info, all int) {
	return s.Find(bucket, order, n, nil)
}

// Look returns the Info of the session with that id. For a branch it describes what the
// branch does, under the id of the client's own session.
func (s *Server) Look(id actor.ID) (i Info, ok bool) {
	if m, ok := s.sessions.get(id); ok {
		return m.conn.Info(), true
	}
	if m, ok := s.branches.get(id); ok {
		i = m.conn.Info()
		i.ID = m.conn.Lane().Client().(*marsClient).ID()
		return i, true
	}
	return Info{}, false
}

// Kill ends the session with that id now, or that with a branch of it; ok false if there
// is none.
func (s *Server) Kill(id actor.ID, cause refusal.Cause) (ok bool) {
	m, ok := s.sessions.get(id)
	if !ok {
		m, ok = s.branches.get(id)
	}
	if ok {
		s.kill(m.ref, cause)
	}
	return ok
}

// KillAll ends every session now.
func (s *Server) KillAll(cause refusal.Cause) {
	for _, r := range s.sessions.all() {
		s.kill(r, cause)
	}
}

func (s *Server) kill(r Ref, cause refusal.Cause) {
	if r.Tell(Kill{cause}) != nil {
		r.Stop(&refusal.Error{Cause: cause, Node: s.Node})
	}
}

// Close ends every session and returns when nothing serves a client any more.
// No connection may be accepted from then on.
func (s *Server) Close() {
	s.KillAll(refusal.Draining)
	s.StopParking()
	s.StopTime()
	s.Serving.Wait()
}
