//go:build unix

package sockets

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Exec replaces this process by a binary, which inherits the sockets. It returns only on failure.
func (s *Sockets) Exec(path string, args []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var kept []string
	for _, one := range append(s.inherited, s.passedOn...) {
		word, err := one.keep()
		if err != nil {
			return fmt.Errorf("hand over the socket at %s: %w", one.addr, err)
		}
		kept = append(kept, word)
	}
	env := append(os.Environ(), keptVariable+"="+strings.Join(kept, " "))
	return fmt.Errorf("start %s: %w", path, syscall.Exec(path, args, env))
}

// keep makes the socket survive exec, and returns its entry for the environment
// variable keptVariable.
func (one socket) keep() (word string, err error) {
	raw, err := one.file.SyscallConn()
	if err != nil {
		return "", err
	}
	var refused error
	err = raw.Control(func(fd uintptr) {
		_, refused = unix.FcntlInt(fd, unix.F_SETFD, 0) // clears FD_CLOEXEC
		word = strconv.Itoa(int(fd))
	})
	if one.systemd {
		word += "s"
	}
	return word, errors.Join(err, refused)
}

// duplicate returns another descriptor for a socket, which child processes do not inherit.
func duplicate(c syscall.Conn) (*os.File, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	var dup int
	closed := raw.Control(func(fd uintptr) { dup, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err := errors.Join(closed, err); err != nil {
		return nil, fmt.Errorf("duplicate a socket: %w", err)
	}
	return os.NewFile(uintptr(dup), "socket"), nil
}

func closeOnExec(fd int) { syscall.CloseOnExec(fd) }
