// Package sockets keeps a node's ports open across restarts and upgrades. Listening sockets
// come from systemd or from the previous version. A client that connects while no process
// accepts waits in the kernel's queue and is not refused.
package sockets

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// Environment variables that pass sockets. systemd passes them from descriptor 3 on. Exec sets
// keptVariable to a list of descriptors, with the suffix "s" for those that systemd holds too.
const (
	systemdPID   = "LISTEN_PID"
	systemdCount = "LISTEN_FDS"
	systemdNames = "LISTEN_FDNAMES"
	systemdFirst = 3
	keptVariable = "LISTEN_FDS_KEPT"
)

// Sockets are the listening sockets that this process inherited, and those that it passes on.
// The zero value has none.
type Sockets struct {
	mu        sync.Mutex
	inherited []socket
	passedOn  []socket
}

type socket struct {
	file *os.File
	addr *net.TCPAddr
	// systemd is true if systemd also holds the socket. The port then stays bound when the node closes
	// its listener, so the node could not bind it again. The node keeps the file open instead, and
	// makes the next listener from it.
	systemd bool
}

// Inherited returns the sockets that the environment names, and removes the variables. Child
// processes do not inherit the sockets, because they would keep the ports open after the node exits.
func Inherited() (*Sockets, error) {
	s := &Sockets{}
	var errs []error
	take := func(fd int, systemd bool) {
		one, err := open(fd)
		if err != nil {
			errs = append(errs, err)
			return
		}
		one.systemd = systemd
		s.inherited = append(s.inherited, one)
	}
	if os.Getenv(systemdPID) == strconv.Itoa(os.Getpid()) {
		n, err := strconv.Atoi(os.Getenv(systemdCount))
		if err != nil || n < 0 || n > maxSockets {
			errs = append(errs, fmt.Errorf("%s: %q is not a valid socket count", systemdCount, os.Getenv(systemdCount)))
			n = 0
		}
		for fd := systemdFirst; fd < systemdFirst+n; fd++ {
			take(fd, true)
		}
	}
	for _, word := range strings.Fields(os.Getenv(keptVariable)) {
		digits, systemd := strings.CutSuffix(word, "s")
		fd, err := strconv.Atoi(digits)
		if err != nil || fd < systemdFirst {
			errs = append(errs, fmt.Errorf("%s: %q is not a file descriptor", keptVariable, word))
			continue
		}
		take(fd, systemd)
	}
	for _, name := range []string{systemdPID, systemdCount, systemdNames, keptVariable} {
		errs = append(errs, os.Unsetenv(name))
	}
	if err := errors.Join(errs...); err != nil {
		s.Close()
		return nil, fmt.Errorf("inherited sockets: %w", err)
	}
	return s, nil
}

// maxSockets exceeds the number of ports of any node.
const maxSockets = 64

// open takes ownership of fd, a listening TCP socket, and marks it close-on-exec.
//
// The socket must stay non-blocking, because other processes may be accepting on it. That is why open
// uses os.NewFile: calling Fd on a file from package net would switch the socket to blocking mode.
func open(fd int) (socket, error) {
	closeOnExec(fd)
	f := os.NewFile(uintptr(fd), "socket")
	l, err := net.FileListener(f)
	if err != nil {
		f.Close()
		return socket{}, fmt.Errorf("descriptor %d: %w", fd, err)
	}
	defer l.Close()
	addr, ok := l.Addr().(*net.TCPAddr)
	if !ok {
		f.Close()
		return socket{}, fmt.Errorf("descriptor %d listens on %s, not on a TCP port", fd, l.Addr())
	}
	return socket{file: f, addr: addr}, nil
}

// Listen returns the inherited socket for the port of address, or opens the port.
func (s *Sockets) Listen(lc *net.ListenConfig, address string) (net.Listener, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.inherited, func(one socket) bool { return strconv.Itoa(one.addr.Port) == port })
	if i < 0 {
		return lc.Listen(context.Background(), "tcp", address)
	}
	one := s.inherited[i]
	if !one.systemd {
		// From now on, only the listener keeps the socket open.
		s.inherited = slices.Delete(s.inherited, i, i+1)
		defer one.file.Close()
		if !matchesHost(one.addr.IP, host) {
			_ = one.file.Close()
			return lc.Listen(context.Background(), "tcp", address)
		}
	}
	return net.FileListener(one.file)
}

// matchesHost reports whether a socket that is bound to the given IP address matches the configured
// host. It does not resolve host names.
func matchesHost(have net.IP, host string) bool {
	want := net.ParseIP(host)
	switch {
	case host == "", want.IsUnspecified(): // Go listens on :: for 0.0.0.0
		return have.IsUnspecified()
	case want == nil:
		return true
	}
	return want.Equal(have)
}

// CloseUnused closes the inherited sockets whose ports are not in the list, and returns their
// addresses. A client that connected to one would wait forever.
func (s *Sockets) CloseUnused(ports ...net.Addr) (addrs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inherited = slices.DeleteFunc(s.inherited, func(one socket) bool {
		if slices.ContainsFunc(ports, func(a net.Addr) bool { return a.(*net.TCPAddr).Port == one.addr.Port }) {
			return false
		}
		_ = one.file.Close()
		addrs = append(addrs, one.addr.String())
		return true
	})
	return addrs
}

// Leave keeps the socket of a listener open for the next version, even after the listener is closed.
func (s *Sockets) Leave(l net.Listener) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	addr, ok := l.Addr().(*net.TCPAddr)
	conn, hasDescriptor := l.(syscall.Conn)
	if !ok || !hasDescriptor {
		return fmt.Errorf("%s cannot be handed over", l.Addr())
	}
	if slices.ContainsFunc(s.inherited, func(one socket) bool { return one.addr.Port == addr.Port }) {
		return nil // the socket's file is already kept open
	}
	f, err := duplicate(conn)
	if err != nil {
		return err
	}
	s.passedOn = append(s.passedOn, socket{file: f, addr: addr})
	return nil
}

// Close closes all sockets, but not the listeners that Listen returned.
func (s *Sockets) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range append(s.inherited, s.passedOn...) {
		_ = one.file.Close()
	}
	s.inherited, s.passedOn = nil, nil
}
