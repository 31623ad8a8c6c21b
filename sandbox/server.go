package sandbox

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/internal/netio/accept"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/testcert"
)

// firstSPID is the lowest session id given to clients; those below belong to
// the server's own tasks.
const firstSPID = 51

var (
	errKilled = errors.New("sandbox: session killed")
	errClosed = errors.New("sandbox: server closed")
)

// Server is a running server. Its methods may be called from any goroutine.
type Server struct {
	opts          Options
	log           *slog.Logger
	engine        Engine
	cert          *tls.Certificate // nil if the server does not encrypt
	logins        loginStore
	counter       *connCounter
	faults        faults
	catalogFaults catalogFaults
	requestFaults requestFaults
	watchdog      watchdog

	handshake tds.ServerHandshake

	replica tsql.Replica
	role    atomic.Int32
	partner atomic.Pointer[string]

	requests, attentions, resets atomic.Int64

	ctx  context.Context
	stop context.CancelCauseFunc
	wg   sync.WaitGroup

	mu       sync.Mutex
	closing  bool
	conns    map[*conn]struct{}
	sessions map[int]*session // by SPID
	ln       net.Listener
	outage   func(*conn) // ends a connection that is accepted during a Crash or Vanish
	silenced []io.Closer // sockets that Vanish keeps open, so that they send no FIN
}

// Start listens and serves until Close.
func Start(o Options) (*Server, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	cert := o.Certificate
	if cert == nil && o.Encryption != EncryptionOff {
		made, err := testcert.New(o.ServerName)
		if err != nil {
			return nil, fmt.Errorf("sandbox: certificate: %w", err)
		}
		cert = &made
	}
	var s *Server
	engine := o.Engine
	if o.ReplicaOf != nil {
		engine = sharedEngine{o.ReplicaOf.engine}
	}
	if engine == nil {
		if engine, err = newEngine(o, func(spid int) { s.KillSession(spid) }); err != nil {
			return nil, fmt.Errorf("sandbox: engine: %w", err)
		}
	}
	seen, err := newConnCounter(o.MaxConnections, o.KeepEvents)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sandbox: %w", err), engine.Close())
	}
	ln, err := o.NewListener(context.Background(), "tcp", o.Addr)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sandbox: %w", err), seen.close(), engine.Close())
	}
	s = &Server{
		opts: o, log: o.Logger, engine: engine, ln: ln, cert: cert, handshake: newHandshake(o, cert),
		logins:  loginStore{byUser: o.Logins},
		counter: seen,
		replica: tsql.Replica{ServerName: o.ServerName},
		conns:   make(map[*conn]struct{}), sessions: make(map[int]*session),
	}
	s.ctx, s.stop = context.WithCancelCause(context.Background())
	s.handshake.Shake = func(t *tls.Conn) error { return t.HandshakeContext(s.ctx) }
	s.watchdog = watchdog{start: s.wg.Go, done: s.ctx.Done()}
	s.wg.Go(func() { s.accept(ln) })
	return s, nil
}

// Addr is the address the server listens on.
func (s *Server) Addr() net.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ln.Addr()
}

// CertificatePEM is the server's certificate, for clients that verify it; nil
// if the server does not encrypt.
func (s *Server) CertificatePEM() []byte {
	if s.cert == nil {
		return nil
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.cert.Certificate[0]})
}

// TLSCertificate is the server's certificate; nil if the server does not encrypt.
func (s *Server) TLSCertificate() *tls.Certificate { return s.cert }

// Close ends all sessions, waits for their goroutines and closes the engine.
// Calls after the first do nothing.
func (s *Server) Close() error {
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		return nil
	}
	s.closing = true
	err := s.closeListener()
	s.mu.Unlock()
	s.stop(errClosed)
	s.closeConns()
	s.wg.Wait()
	return errors.Join(err, s.counter.close(), s.engine.Close())
}

func (s *Server) closeConns() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.abort()
	}
}

// Stats returns a snapshot of the server's counters.
func (s *Server) Stats() Stats {
	st := s.counter.snapshot()
	st.Requests, st.Attentions, st.Resets = int(s.requests.Load()), int(s.attentions.Load()), int(s.resets.Load())
	return st
}

// Sessions is the number of sessions logged in now.
func (s *Server) Sessions() int { return s.Stats().Sessions }

// PeakSessions is the largest number of sessions logged in at a time.
func (s *Server) PeakSessions() int { return s.Stats().PeakSessions }

// TotalLogins is the number of logins that succeeded.
func (s *Server) TotalLogins() int { return s.Stats().TotalLogins }

// Refused is the number of logins refused because MaxConnections was reached.
func (s *Server) Refused() int { return s.Stats().Refused }

// BoundState lists the kinds of state that tie a client to the session; see tsql.Engine.BoundState.
// The list is empty with a custom Options.Engine.
func (s *Server) BoundState(spid int) []string {
	if e, ok := s.engine.(tsqlEngine); ok {
		return e.BoundState(spid)
	}
	return nil
}

// Events returns the latest events, oldest first; see Options.KeepEvents.
func (s *Server) Events() []Event { return s.counter.log() }

// SetFault makes connections misbehave from now on. A server-wide fault replaces
// an earlier one of the same kind.
func (s *Server) SetFault(f Fault) { s.faults.set(f) }

// ClearFaults removes server-wide and pending faults. Connections that were
// assigned a fault when they were accepted keep it.
func (s *Server) ClearFaults() { s.faults.clear() }

// KillSession ends a session as KILL does: its running request is cancelled with
// error 596, then its connection is closed. It reports whether there was such a
// session, and does not wait for its end.
func (s *Server) KillSession(spid int) bool {
	s.mu.Lock()
	ses := s.sessions[spid]
	s.mu.Unlock()
	if ses == nil {
		return false
	}
	ses.kill()
	return true
}

// KillAll kills every session and returns how many there were.
func (s *Server) KillAll() int {
	s.mu.Lock()
	all := make([]*session, 0, len(s.sessions))
	for _, ses := range s.sessions {
		all = append(all, ses)
	}
	s.mu.Unlock()
	for _, ses := range all {
		ses.kill()
	}
	return len(all)
}

func (s *Server) accept(ln net.Listener) {
	report := func(err error) { s.log.Error("accept", "err", err) }
	for {
		nc, ok := accept.Next(s.ctx, ln, report)
		if !ok {
			return
		}
		c := &conn{srv: s, raw: s.wrapInLink(nc), faults: s.faults.take(), record: s.counter.recordConnect(nc)}
		s.mu.Lock()
		if s.closing || s.outage != nil {
			if !s.closing {
				s.outage(c)
			}
			s.mu.Unlock()
			c.abort()
			s.counter.closed(c.record)
			continue
		}
		s.conns[c] = struct{}{}
		s.wg.Go(c.serve)
		s.mu.Unlock()
	}
}

// addSession gives ses the lowest free session id.
func (s *Server) addSession(ses *session) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	spid := firstSPID
	if s.opts.ReplicaOf != nil {
		spid += replicaSPIDs
	}
	for s.sessions[spid] != nil {
		spid++
	}
	s.sessions[spid] = ses
	return spid
}

func (s *Server) removeSession(spid int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, spid)
}
