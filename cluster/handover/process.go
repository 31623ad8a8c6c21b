// Package handover connects the processes of a node during and after an upgrade: the old version,
// the new version, and the main process, which the service manager started. See DESIGN.md.
package handover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"sluice.internal/sluice.git/cluster/handover/passing"
	"sluice.internal/sluice.git/internal/platform/descriptors"
	"sluice.internal/sluice.git/internal/platform/sockets"
)

// Version is the version of the handover protocol. Version 1 had no messages: the node drained,
// and then executed the new binary with its listening sockets.
const Version = 2

// linkVariable is the environment variable that gives a new process the descriptor of its link to the old one.
const (
	linkVariable   = "LISTEN_HANDOVER_FD"
	linkDescriptor = 3
)

// The records with which a link begins.
const (
	eventHello = "hello" // from the new process
	// The old process's reply, with the descriptors of the Lifeline and then the listening sockets.
	eventSockets = "sockets"
)

// Successor is the new process of an upgrade, as the old process sees it.
type Successor struct {
	*Link
	// Process is the serving process. It differs from the started process if the binary is a wrapper script.
	Process *os.Process
	// Clients is the socket over which clients are passed to the new process, or nil if its version cannot receive any.
	Clients *net.UnixConn

	attachConn *net.UnixConn // this process's end of its AttachSocket, or nil

	// The remaining fields are set only by Start.
	cmd    *exec.Cmd
	exited chan struct{}
	kill   sync.Once
}

// Start runs a binary as the successor of this process, and passes it the listening sockets of s. args includes the
// program name. earlier has a socket for each previous process that keeps running.
func Start(ctx context.Context, path string, args []string, s *sockets.Sockets, main *Lifeline, earlier ...*AttachSocket) (*Successor, error) {
	conn, fd, err := descriptors.Pair()
	if err != nil {
		return nil, err
	}
	far := os.NewFile(uintptr(fd), "handover")
	next := &Successor{exited: make(chan struct{}), cmd: &exec.Cmd{
		Path: path, Args: args, Env: append(os.Environ(), linkVariable+"="+strconv.Itoa(linkDescriptor)),
		Stdout: os.Stdout, Stderr: os.Stderr, ExtraFiles: []*os.File{far},
	}}
	err = next.cmd.Start()
	far.Close()
	if err != nil {
		conn.Close()
		return nil, err
	}
	go func() {
		_ = next.cmd.Wait() // Abort reports the exit status
		close(next.exited)
	}()
	keep := context.AfterFunc(ctx, func() { conn.Close() })
	err = next.handshake(conn, s, main, earlier...)
	if !keep() {
		err = context.Cause(ctx)
	}
	if err != nil {
		conn.Close()
		return nil, next.Abort(err)
	}
	next.Link = NewLink(conn)
	return next, nil
}

// handshake waits for the new process's hello, and then sends it the lifeline and the listening sockets.
// The hello must come first. If an unknown program got the sockets, it or its children could keep the
// ports open.
func (s *Successor) handshake(conn *net.UnixConn, listening *sockets.Sockets, main *Lifeline, earlier ...*AttachSocket) error {
	hello, err := readRecord(conn)
	if err != nil {
		return ErrClosed
	}
	hello.closeDescriptors()
	if hello.Event != eventHello || hello.Version != Version || hello.PID <= 0 {
		return fmt.Errorf("it uses handover protocol %d, not %d", hello.Version, Version)
	}
	if s.Process, err = os.FindProcess(hello.PID); err != nil {
		return err
	}
	lifeline, err := descriptors.Duplicate(main.conn)
	if err != nil {
		return err
	}
	defer descriptors.Close(lifeline)
	reply := record{Event: eventSockets, fds: []int{lifeline}}.withSockets(listening)
	borrowed := len(reply.fds)
	defer func() { descriptors.Close(reply.fds[borrowed:]...) }()
	if err := s.addAttachSockets(&reply, earlier); err != nil {
		return err
	}
	if slices.Contains(hello.Passing, passing.Version) {
		near, far, err := descriptors.Pair()
		if err != nil {
			return err
		}
		s.Clients = near
		reply.Passing = []int{passing.Version}
		reply.fds = append(reply.fds, far)
	}
	return reply.write(conn)
}

// Close closes the link and the socket for passing clients.
func (s *Successor) Close() {
	if s.Clients != nil {
		s.Clients.Close()
	}
	if s.Link != nil {
		s.Link.Close()
	}
}

// exitGrace is how long a new process that has closed its link may take to log the reason and exit.
const exitGrace = 5 * time.Second

// Abort kills the new process, waits for it to exit, and closes the link. It returns the error to show
// to the operator, which is normally cause. ErrClosed explains nothing, so it is replaced by an error
// with the process's own exit status.
func (s *Successor) Abort(cause error) error {
	closed := errors.Is(cause, ErrClosed)
	exitedItself := closed && s.awaitExit(exitGrace)
	s.kill.Do(func() {
		if s.Process != nil {
			_ = s.Process.Kill() // the process may have exited already
		}
		_ = s.cmd.Process.Kill()
		<-s.exited
		s.Close()
		s.StopAccepting()
	})
	switch {
	case exitedItself:
		return fmt.Errorf("it ended before it was ready (%v); see the node's log", s.cmd.ProcessState)
	case closed:
		return errors.New("it stopped responding before it was ready, and was terminated; see the node's log")
	}
	return cause
}

func (s *Successor) awaitExit(timeout time.Duration) bool {
	select {
	case <-s.exited:
		return true
	case <-time.After(timeout):
		return false
	}
}

// Connection connects a process to an older one of its node.
type Connection struct {
	*Link
	// Clients is the socket over which the older process passes clients, or nil if its version cannot pass any.
	Clients *net.UnixConn
	// AttachSocket lets the process of a later upgrade connect to the older one.
	AttachSocket *AttachSocket
}

// Predecessor is the old process of an upgrade, as the new process sees it.
type Predecessor struct {
	Connection
	Sockets *sockets.Sockets
	Main    *Lifeline
	// Earlier has a socket for each previous process of earlier upgrades, in the order given to Start.
	Earlier []*AttachSocket
}

// Inherited returns the process that started this one as its successor, or nil if there is none.
func Inherited() (*Predecessor, error) {
	value, ok := os.LookupEnv(linkVariable)
	if !ok {
		return nil, nil
	}
	if value != strconv.Itoa(linkDescriptor) {
		return nil, fmt.Errorf("%s: %q is not the handover descriptor", linkVariable, value)
	}
	if err := os.Unsetenv(linkVariable); err != nil {
		return nil, err
	}
	conn, err := descriptors.UnixConn(linkDescriptor)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", linkVariable, err)
	}
	p, err := connectToPredecessor(conn)
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("receive the sockets of the running version: %w", err)
	}
	return p, nil
}

func connectToPredecessor(conn *net.UnixConn) (*Predecessor, error) {
	if err := (record{Event: eventHello, Version: Version, PID: os.Getpid(), Passing: []int{passing.Version}, Attach: 1}).write(conn); err != nil {
		return nil, err
	}
	r, err := readRecord(conn)
	if err != nil {
		return nil, err
	}
	listening := len(r.fds) - 1 - r.Attach - min(len(r.Passing), 1)
	if r.Event != eventSockets || r.Attach < 0 || listening < 0 {
		r.closeDescriptors()
		return nil, syscall.EPROTO
	}
	s, err := sockets.FromDescriptors(r.fds[1:1+listening], r.Systemd)
	open := func(fd int) *net.UnixConn {
		c, bad := descriptors.UnixConn(fd)
		err = errors.Join(err, bad)
		return c
	}
	p := &Predecessor{Sockets: s, Main: &Lifeline{open(r.fds[0])}}
	for i, fd := range r.fds[1+listening:] {
		switch {
		case i < r.Attach-1:
			p.Earlier = append(p.Earlier, &AttachSocket{open(fd)})
		case i == r.Attach-1:
			p.AttachSocket = &AttachSocket{open(fd)}
		default:
			p.Clients = open(fd)
		}
	}
	if err != nil {
		return nil, err
	}
	p.Link = NewLink(conn)
	return p, nil
}
