package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/internal/platform/signals"
)

// guardProcess is the guard of this process.
type guardProcess struct {
	cmd   *exec.Cmd
	state *stateFile
	ended chan struct{}

	stdin        *os.File // the guard's standard input
	instructions guardInstructions
	unsent       chan guardMessage // holds at most the latest instructions
}

// guardMessage is instructions on their way to the guard.
type guardMessage struct {
	instructions guardInstructions
	written      chan error
}

// pidfdFile is the descriptor number at which a guard inherits the pidfd of the node that it watches.
const pidfdFile = 3

// startGuard starts the guard of this process.
func startGuard(o guardInstructions, s *stateFile) (*guardProcess, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	fd, err := unix.PidfdOpen(os.Getpid(), 0)
	if err != nil {
		return nil, fmt.Errorf("pidfd_open: %w", err)
	}
	pidfd := os.NewFile(uintptr(fd), "pidfd")
	defer pidfd.Close()
	in, orders, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer in.Close()
	cmd := exec.Command(exe, "guard")
	cmd.Stdin, cmd.Stderr = in, os.Stderr
	cmd.ExtraFiles = []*os.File{pidfd}
	// Signals to the node's process group or terminal must not reach the guard.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		orders.Close()
		return nil, err
	}
	g := &guardProcess{cmd: cmd, state: s, ended: make(chan struct{}), stdin: orders, instructions: o, unsent: make(chan guardMessage, 1)}
	go func() {
		_ = cmd.Wait()
		close(g.ended)
	}()
	go g.writeMessages()
	if err := g.send(); !errors.Is(err, errGuardBusy) { // a guard that is still starting reads them later
		return g, err
	}
	return g, nil
}

// writeMessages writes to the guard until it ends. A write has no deadline: certificates can exceed the
// pipe's buffer, and the guard could read nothing after an incomplete message.
func (g *guardProcess) writeMessages() {
	for {
		select {
		case m := <-g.unsent:
			m.written <- json.NewEncoder(g.stdin).Encode(m.instructions)
		case <-g.ended:
			return
		}
	}
}

var errGuardBusy = errors.New("the process has not read them yet")

// send sends the guard its current instructions, which replace the previous ones. It waits for a second at most.
func (g *guardProcess) send() error {
	select {
	case <-g.unsent:
	default:
	}
	m := guardMessage{g.instructions, make(chan error, 1)}
	g.unsent <- m
	select {
	case err := <-m.written:
		return err
	case <-g.ended:
		return os.ErrProcessDone
	case <-time.After(time.Second):
		return errGuardBusy
	}
}

// use sends new settings for Redis to the guard, if there is one.
func (g *guardProcess) use(s redisSettings) error {
	if g == nil {
		return nil
	}
	g.instructions = g.instructions.with(s)
	return g.send()
}

// release kills the guard if it is no longer needed. That is so if the ledger already knows that this
// process's sessions have ended, or if a successor will report them. Otherwise the guard keeps
// running, and reports the sessions when this process exits.
func (g *guardProcess) release(hasSuccessor bool) {
	if !hasSuccessor && !g.state.allReported() {
		return
	}
	_ = g.stdin.Close()
	_ = g.cmd.Process.Kill()
	<-g.ended
}

// waitForParent waits for the node to exit, using the inherited pidfd. Signals that end the parent
// must not end the guard.
func waitForParent(ctx context.Context) error {
	if err := signals.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP); err != nil {
		return err
	}
	fds := []unix.PollFd{{Fd: pidfdFile, Events: unix.POLLIN}}
	for ctx.Err() == nil {
		n, err := unix.Poll(fds, -1)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return fmt.Errorf("guard: poll: %w", err)
		case n > 0 && fds[0].Revents&unix.POLLNVAL != 0:
			return errors.New("guard: this is an internal command that the node starts itself")
		case n > 0:
			return nil
		}
	}
	return ctx.Err()
}
