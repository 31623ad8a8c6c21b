package handover

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"

	"sluice.internal/sluice.git/internal/platform/descriptors"
	"sluice.internal/sluice.git/internal/platform/sockets"
)

// The events that are sent to the main process over a Lifeline. That process keeps running its
// original version, so later versions must go on sending these events.
const (
	eventServing = "serving" // the process in the record's PID field now accepts clients
	eventStopped = "stopped" // the node has shut down gracefully
	eventExec    = "exec"    // the main process is to execute the installed binary, with the attached sockets
)

// Lifeline is the socket that connects a serving process to the main process. In an upgrade, the old
// process passes a copy to the new one. The main process therefore reads EOF only when every serving
// process has exited.
type Lifeline struct{ conn *net.UnixConn }

// Serving tells the main process where to forward signals.
func (l *Lifeline) Serving(pid int) error {
	return record{Event: eventServing, PID: pid}.write(l.conn)
}

// Stopped tells the main process that the node has shut down gracefully.
func (l *Lifeline) Stopped() error { return record{Event: eventStopped}.write(l.conn) }

// Exec asks the main process to execute the installed binary once this process has exited.
func (l *Lifeline) Exec(s *sockets.Sockets) error {
	return record{Event: eventExec}.withSockets(s).write(l.conn)
}

// Wait returns when the main process has ended.
func (l *Lifeline) Wait() { _, _ = io.Copy(io.Discard, l.conn) }

// Close closes this process's copy of the lifeline.
func (l *Lifeline) Close() { l.conn.Close() }

// ErrCrashed means that the serving process exited without shutting down gracefully.
var ErrCrashed = errors.New("the serving process ended unexpectedly")

// Supervisor is the main process's end of the lifeline.
type Supervisor struct {
	conn *net.UnixConn
	done chan struct{}

	mu      sync.Mutex
	serving *os.Process

	// The results of Wait, valid once the done channel is closed.
	sockets *sockets.Sockets
	err     error
}

// NewSupervisor returns a supervisor, and the lifeline to pass to the first successor.
func NewSupervisor() (*Supervisor, *Lifeline, error) {
	near, far, err := descriptors.Pair()
	if err != nil {
		return nil, nil, err
	}
	conn, err := descriptors.UnixConn(far)
	if err != nil {
		near.Close()
		return nil, nil, err
	}
	return &Supervisor{conn: near, done: make(chan struct{}), err: ErrCrashed}, &Lifeline{conn}, nil
}

// Follow makes the given process the target of Signal, and starts to read the lifeline in the
// background. Later upgrades announce the next serving process there. Reading ends when all copies of
// the lifeline are closed.
func (s *Supervisor) Follow(first *os.Process) {
	s.serving = first
	go func() {
		defer close(s.done)
		for {
			r, err := readRecord(s.conn)
			if err != nil {
				return
			}
			s.apply(r)
		}
	}()
}

func (s *Supervisor) apply(r record) {
	if r.Event == eventExec {
		s.sockets, s.err = sockets.FromDescriptors(r.fds, r.Systemd)
		return
	}
	r.closeDescriptors()
	switch {
	case r.Event == eventStopped:
		s.err = nil
	case r.Event == eventServing && r.PID > 0:
		if p, err := os.FindProcess(r.PID); err == nil {
			s.mu.Lock()
			s.serving = p
			s.mu.Unlock()
		}
	}
}

// Signal forwards a signal to the serving process.
func (s *Supervisor) Signal(sig os.Signal) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.serving.Signal(sig)
}

// Wait returns when all other processes of the node have exited. If the last one asked for the
// installed binary to be executed, Wait returns the sockets for it.
func (s *Supervisor) Wait() (*sockets.Sockets, error) {
	<-s.done
	return s.sockets, s.err
}
