//go:build unix

package command

import (
	"os"
	"os/signal"
	"syscall"
)

// upgradeSignal asks a node to upgrade to the installed binary.
const upgradeSignal = syscall.SIGUSR2

// raiseFileLimit raises the file descriptor limit to the allowed maximum. Each client and each
// backend uses one descriptor.
func raiseFileLimit() {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) == nil && l.Cur < l.Max {
		l.Cur = l.Max
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l)
	}
}

// fileLimit returns the maximum number of file descriptors, or 0 if it is unknown.
func fileLimit() int {
	var l syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l)
	return int(min(l.Cur, 1<<30))
}

// reapOrphans reaps exited processes if this is PID 1 of a container. PID 1 inherits each upgraded
// process when that process's parent exits.
func reapOrphans() (stop func()) {
	if os.Getpid() != 1 {
		return func() {}
	}
	exited := make(chan os.Signal, 1)
	signal.Notify(exited, syscall.SIGCHLD)
	go func() {
		for more := true; more; _, more = <-exited {
			for pid := 1; pid > 0; {
				pid, _ = syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
			}
		}
	}()
	return func() {
		signal.Stop(exited)
		close(exited)
	}
}
