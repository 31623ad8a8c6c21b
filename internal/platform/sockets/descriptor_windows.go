package sockets

import (
	"errors"
	"os"
	"syscall"
)

// Exec fails, because Windows cannot replace the program of a process.
func (*Sockets) Exec(string, []string) error { return errors.ErrUnsupported }

func duplicate(syscall.Conn) (*os.File, error) { return nil, errors.ErrUnsupported }

// closeOnExec has nothing to do: a child process inherits only the handles that Go lists for it.
func closeOnExec(int) {}
