package session

import (
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/actors/session/internal/stall"
	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/internal/upload"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/auth/throttle"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/netio/sendbudget"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Server serves client connections. Its exported fields, except Routing, must not change after
// the first connection.
type Server struct {
	System      *actor.System
	Node        string
	Log         *slog.Logger
	Metrics     *Metrics
	Credentials *Credentials
	// Routing is replaced as a whole by a reload.
	Routing atomic.Pointer[Routing]

	Encryption   tds.Offer     // the encryption that is offered to TDS 7.x clients
	Strict       bool          // accept clients of TDS 8.0
	CleanTimeout time.Duration // limits the wait for the server to acknowledge a cancel
	ErrorStyle   refusal.Style
	Match        backend.Match
	Product      tds.ProductVersion // the version in PRELOGIN responses
	LoopMark     uint32             // detects routing loops; see tds.ServerHandshake
	Recovery     *recovery.Keys     // seals the state for session recovery; nil disables recovery
	Balancers    []netip.Prefix     // the peers that may send a PROXY protocol header
	// AddressAsHost replaces the host name in a client's login with the client's address.
	AddressAsHost bool
	// MARS limits the memory for results that clients leave unread while they send other requests,
	// or while other clients wait for their backends. Large requests use a part of it.
	MARS mars.Memory
	// TableMemory limits the memory for saved #tables. Without a call of its SetLimit, none are saved.
	TableMemory tablestore.Memory

	// Vacate closes the idle connections to a database, or those of a login, on all nodes. It waits a limited time until
	// they are closed. ended is closed when the request that changes the database or login has ended. reuse lets the
	// bucket briefly reuse busy connections until then; see bucket.Vacate.Reuse. The function may be nil.
	Vacate func(bucket, database, login string, ended <-chan struct{}, reuse bool)
	// NamesUsed gets the names of each client before ResidentsWith can list them. It may be nil, and must not block.
	NamesUsed func(resident.Names)
	// Alone reports whether no other node or process serves the buckets. It may be nil.
	Alone func() bool

	// Releasing returns an error while the node cannot serve and its clients should go elsewhere.
	// A client whose wait then fails is disconnected with that error, which must be
	// one that closes the connection. The function may be nil.
	Releasing func() *refusal.Error

	// Poller waits for input from parked clients (idle clients without a goroutine), and detects
	// closed dedicated connections.
	Poller *idle.Poller
	// Admission delays logins and requests while the node is short of CPU; nil admits everything.
	Admission *admission.Queue
	// Passwords throttles failed logins of mapped users and of the console; nil throttles none.
	Passwords *throttle.Passwords
	// Sends bounds the results that wait in sockets for slow clients; nil means unlimited.
	Sends *sendbudget.Budget
	// KeepAlive, if enabled, is set on a client's socket only after its handshake. Until then the login timeout
	// limits the connection, and in a login storm most connections never complete the handshake.
	// A client that does not acknowledge a response gets as long as these probes take.
	KeepAlive net.KeepAliveConfig

	Serving        sync.WaitGroup // goroutines that serve clients
	sessions       registry
	branches       registry // the actors of concurrent MARS requests
	identified     identifiedClients
	holders        credential.Holders
	admission      login.Admission
	gate           gateStates
	tls            login.TLS
	logThrottle    logThrottle
	parkingSweeper atomic.Pointer[sweeper]
	timeoutSweeper atomic.Pointer[sweeper]
	stallSweeper   atomic.Pointer[sweeper]
	stalls         stall.Detector
	endedSessions  atomic.Uint64 // counts ended sessions, for Routing.ClientSample
	unavailable    atomic.Pointer[string]
	currentLimits  atomic.Pointer[serverLimits]
	drainBy        atomic.Pointer[time.Time]
	loggedUnpooled sync.Map // the buckets and reasons for which a dedicated connection was logged
	conns          atomic.Int64
	sawUnconverted atomic.Bool // a client with outdated pooling settings has appeared; see TakeUnconverted

	departures atomic.Pointer[Departures] // the latest, even if it is closed

	uploads  upload.Budget
	parker   client.Parker
	hostOnce sync.Once
	host     client.Host
}

// Accept starts a session, which owns the connection from then on.
func (s *Server) Accept(conn net.Conn) Ref { return s.accept(conn, nil) }

// TurnAway accepts a connection only to reject its login with an error. TDS has no way to send
// the error earlier.
func (s *Server) TurnAway(conn net.Conn, why *refusal.Error) { s.accept(conn, why) }

// SetUnavailable makes the node refuse all logins but those to its console, with a reason. An empty
// reason allows logins again.
func (s *Server) SetUnavailable(why string) {
	if why == "" {
		s.unavailable.Store(nil)
	} else {
		s.unavailable.Store(&why)
	}
}

func (s *Server) accept(conn net.Conn, rejection *refusal.Error) Ref {
	a := &Session{srv: s, rejection: rejection}
	a.conn = client.New(s.clientHost(), &a.owner, conn)
	s.countClient(1)
	a.start(s.System, "session", a)
	a.conn.Go(func() { a.runHandshake(conn) })
	return a.ref
}

// clientHost returns the part of the Server that connections use.
func (s *Server) clientHost() *client.Host {
	s.hostOnce.Do(func() {
		s.uploads.Memory = (*spareMemory)(s)
		s.host = client.Host{
			Node: s.Node, Log: s.Log, Metrics: s.Metrics, ErrorStyle: s.ErrorStyle, Grace: s.CleanTimeout, Releasing: s.Releasing,
			Poller: s.Poller, Parker: &s.parker, Admission: s.Admission, Sends: s.Sends, Unread: (*spareMemory)(s), Serving: &s.Serving,
			Vacate: s.Vacate, CheckNewDatabases: s.checkNewDatabases, Gate: (*serverGate)(s), Uploads: &s.uploads, Stalls: &s.stalls,
			OneClient:   func() bool { return s.Connections() == 1 && s.Alone != nil && s.Alone() },
			TableMemory: &s.TableMemory,
			NamesUsed: func(who Client) {
				if s.NamesUsed != nil {
					s.NamesUsed(residentNames(who))
				}
			},
			Links: liveness.NewWatchdog(s.KeepAlive),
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

// Look returns the Info of the session with that id. For a MARS branch it describes the branch's
// request, but with the id of the client's main session.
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

// Kill immediately ends the session with the given ID, or the session that owns the branch with that
// ID. ok is false if there is none.
func (s *Server) Kill(id actor.ID, cause refusal.Cause) (ok bool) {
	m, ok := s.sessionOrBranch(id)
	if ok {
		s.kill(m.ref, cause)
	}
	return ok
}

func (s *Server) sessionOrBranch(id actor.ID) (member, bool) {
	if m, ok := s.sessions.get(id); ok {
		return m, true
	}
	return s.branches.get(id)
}

// KillAll ends every session now. Requests that wait for a backend first get the cause as their error.
func (s *Server) KillAll(cause refusal.Cause) {
	var refused []member
	s.sessions.each(func(m member) {
		if refuseWaiting(m, cause) {
			refused = append(refused, m)
		}
	})
	awaitClosed(refused)
	s.sessions.each(func(m member) { s.kill(m.ref, cause) })
}

func (s *Server) kill(r Ref, cause refusal.Cause) {
	if r.Tell(Kill{cause}) != nil {
		r.Stop(&refusal.Error{Cause: cause, Node: s.Node})
	}
}

// Close ends every session and waits for their goroutines. Accept must not be called afterwards.
func (s *Server) Close() {
	s.KillAll(refusal.Draining)
	s.StopParking()
	s.StopTime()
	s.Serving.Wait()
}
