package redisd

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/alicebob/miniredis/v2"

	"sluice.internal/sluice.git/internal/netio/accept"
)

// ErrClosed is returned by a server that was closed for good.
var ErrClosed = errors.New("redisd: closed")

// Server is one embedded Redis. Its methods may be called from any goroutine.
type Server struct {
	lifecycleMu sync.Mutex // held during an entire start or stop
	addr        string     // host:port, fixed at the first start
	shut        bool
	data        *miniredis.Miniredis // nil if no data is kept
	l           net.Listener         // nil while the server is stopped
	done        chan struct{}        // closed when the accept loop has ended

	gate gate

	mu      sync.Mutex
	conns   map[*conn]struct{}
	replID  string
	scripts map[string]string // by SHA-1 in lower case
}

// Start starts an empty server on addr (host:port). Port 0 selects a free port, which
// stays the same across restarts. The caller must Close the server.
func Start(addr string) (*Server, error) {
	s := &Server{addr: addr, conns: map[*conn]struct{}{}}
	s.lifecycleMu.Lock()
	defer s.lifecycleMu.Unlock()
	return s, s.start()
}

// Addr returns host:port, the same over the whole life of the server.
func (s *Server) Addr() string {
	s.lifecycleMu.Lock()
	defer s.lifecycleMu.Unlock()
	return s.addr
}

// ReplID returns the replication id of this run of the server, or of the last
// one when it is stopped.
func (s *Server) ReplID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replID
}

// Stop closes all connections and the port, like a process exit. The data is lost unless keep is
// set. On a stopped server, Stop can only drop the data.
func (s *Server) Stop(keep bool) {
	s.lifecycleMu.Lock()
	defer s.lifecycleMu.Unlock()
	s.stop(keep)
}

// Restart stops the server if it is running, and starts it on the same port with a new
// replication id and an empty script cache. keep preserves the data, unless an earlier
// Stop dropped it. Restart also ends a pause.
func (s *Server) Restart(keep bool) error {
	s.lifecycleMu.Lock()
	defer s.lifecycleMu.Unlock()
	if s.shut {
		return ErrClosed
	}
	s.stop(keep)
	s.gate.open()
	return s.start()
}

// Pause makes the server accept connections but send no replies, like a stopped
// process. A command that was read before may still be carried out; its reply is
// held back.
func (s *Server) Pause() { s.gate.close() }

// Resume ends a pause. Commands that arrived during it are executed, unless their
// client has closed the connection without waiting for the reply.
func (s *Server) Resume() { s.gate.open() }

// FlushAll drops all data. The replication id and the scripts stay.
func (s *Server) FlushAll() {
	s.lifecycleMu.Lock()
	defer s.lifecycleMu.Unlock()
	if s.data != nil {
		s.data.FlushAll()
	}
}

// Close stops the server for good and waits for its goroutines.
func (s *Server) Close() {
	s.lifecycleMu.Lock()
	defer s.lifecycleMu.Unlock()
	s.stop(false)
	s.shut = true
}

// start starts the server. The caller holds s.lifecycleMu.
func (s *Server) start() error {
	id, err := newReplID()
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", s.addr)
	if err != nil {
		return fmt.Errorf("redisd: %w", err)
	}
	if s.data == nil {
		s.data = miniredis.NewMiniRedis()
	}
	// The first Dial starts miniredis without its own listener, so that all its
	// connections go through the pause gate.
	c, err := s.data.Dial()
	if err != nil {
		l.Close()
		return fmt.Errorf("redisd: %w", err)
	}
	c.Close()
	s.addr = l.Addr().String()
	s.l, s.done = l, make(chan struct{})
	s.mu.Lock()
	s.replID, s.scripts = id, map[string]string{}
	s.mu.Unlock()
	srv := s.data.Server()
	h := newHandler(s, srv)
	srv.SetPreHook(h.handle)
	go s.accept(l, srv, s.done)
	return nil
}

// stop stops the server. The caller holds s.lifecycleMu.
func (s *Server) stop(keep bool) {
	if s.l != nil {
		s.l.Close()
		<-s.done
		s.l = nil
		s.closeConns()
		s.data.Close() // waits for running commands
		// Close cancelled the context to end blocking commands, so create a new one.
		s.data.Ctx, s.data.CtxCancel = context.WithCancel(context.Background())
	}
	if !keep && s.data != nil {
		s.data.CtxCancel()
		s.data = nil
	}
}

type connServer interface{ ServeConn(net.Conn) }

func (s *Server) accept(l net.Listener, srv connServer, done chan<- struct{}) {
	defer close(done)
	for {
		raw, ok := accept.Next(context.Background(), l, nil)
		if !ok {
			return
		}
		c := &conn{Conn: raw, gate: &s.gate, done: make(chan struct{}), onClose: s.removeConn}
		s.mu.Lock()
		s.conns[c] = struct{}{}
		s.mu.Unlock()
		srv.ServeConn(c)
	}
}

func (s *Server) removeConn(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

// closeConns closes every connection, including those blocked by a pause. miniredis
// cannot be closed while a connection holds its lock.
func (s *Server) closeConns() {
	s.mu.Lock()
	open := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		open = append(open, c)
	}
	s.mu.Unlock()
	for _, c := range open {
		_ = c.Close() // the client is not told why
	}
}

func (s *Server) clients() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// newReplID makes an id as Redis does: 160 random bits in hexadecimal.
func newReplID() (string, error) {
	var b [20]byte
	if _, err := rand.Read(b[:]); err != nil {
		return "", fmt.Errorf("redisd: %w", err)
	}
	return hex.EncodeToString(b[:]), nil
}
