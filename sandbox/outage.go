package sandbox

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Crash emulates the end of the server's process: connections are reset and the
// port is closed until Restart.
func (s *Server) Crash() error {
	defer s.KillAll()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outage = (*conn).reset
	for c := range s.conns {
		c.reset()
	}
	return s.closeListener()
}

// Vanish emulates the loss of the server's host: all sessions end, but clients
// receive no packet, not even a FIN or RST, until Restart. It needs Linux.
func (s *Server) Vanish() error {
	defer s.KillAll()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := dropPackets(s.ln); err != nil {
		return fmt.Errorf("sandbox: %w", err)
	}
	s.outage = s.silence
	for c := range s.conns {
		s.silence(c)
	}
	return nil
}

// silence closes a connection without sending the client a FIN or RST. The caller holds s.mu.
func (s *Server) silence(c *conn) {
	// An error means that the connection is already closed.
	if socket, err := holdSilently(c.raw); err == nil {
		s.silenced = append(s.silenced, socket)
	}
	c.abort()
}

// Restart ends a Crash or Vanish, and resets the connections that vanished. The
// server then listens on addr, which may differ from its previous address.
func (s *Server) Restart(addr string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return errClosed
	}
	if err := s.closeListener(); err != nil {
		return err
	}
	ln, err := s.listenAgain(addr)
	if err != nil {
		return fmt.Errorf("sandbox: %w", err)
	}
	s.ln, s.outage = ln, nil
	s.wg.Go(func() { s.accept(ln) })
	return nil
}

// listenAgain retries for a while, because a child process that is just being
// started holds a copy of the closed listener until its exec.
func (s *Server) listenAgain(addr string) (net.Listener, error) {
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(time.Millisecond) {
		ln, err := s.opts.NewListener(context.Background(), "tcp", addr)
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
			return ln, err
		}
	}
}

// closeListener closes the port, if it is open, and the sockets that Vanish has
// kept. The caller holds s.mu.
func (s *Server) closeListener() error {
	for _, socket := range s.silenced {
		_ = socket.Close()
	}
	s.silenced = nil
	if err := s.ln.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// Hang emulates a stopped process on a working host. The system accepts
// connections and acknowledges packets, but the server does not respond, and
// counts even closed connections until wake is called. It needs Options.Link.
func (s *Server) Hang() (wake func(), err error) {
	over := make(chan struct{})
	if s.opts.Link == nil || !s.counter.hang.ended.CompareAndSwap(nil, &over) {
		return nil, errors.New("sandbox: the server has no link, or already hangs")
	}
	return sync.OnceFunc(func() {
		s.counter.hang.ended.Store(nil)
		close(over)
	}), nil
}

// hang records whether Server.Hang is in effect.
type hang struct {
	ended atomic.Pointer[chan struct{}] // closed when the hang ends; nil while the server is not hung
}

// wait blocks while the server is hung, or until done is closed.
func (h *hang) wait(done <-chan struct{}) {
	if over := h.ended.Load(); over != nil {
		select {
		case <-*over:
		case <-done:
		}
	}
}
