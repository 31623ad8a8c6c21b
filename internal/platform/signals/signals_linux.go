package signals

import (
	"fmt"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// action is the kernel's struct sigaction on architectures where the handler is the first field.
type action struct {
	handler, flags, restorer uintptr
	mask                     uint64
}

// The signal dispositions SIG_DFL and SIG_IGN.
const (
	byDefault = 0
	ignore    = 1
)

// Ignore makes this process, and any binary that it executes, ignore the signals. It avoids
// signal.Ignore, which has a race: a signal that arrives during that call kills the process
// (golang/go#20748). Ignore changes only the kernel's setting, so Go still handles a signal that is
// already being delivered.
func Ignore(signals ...syscall.Signal) error { return set(ignore, signals) }

// restore makes the signals terminate the process again. PID 1 of a container keeps Go's handler,
// because the kernel drops its unhandled signals.
func restore(signals ...syscall.Signal) error {
	if os.Getpid() == 1 {
		return nil
	}
	return set(byDefault, signals)
}

func set(handler uintptr, signals []syscall.Signal) error {
	a := action{handler: handler}
	for _, s := range signals {
		_, _, errno := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(s), uintptr(unsafe.Pointer(&a)), 0, unsafe.Sizeof(a.mask), 0, 0)
		if errno != 0 {
			return fmt.Errorf("install handler for signal %v: %w", s, errno)
		}
	}
	return nil
}
