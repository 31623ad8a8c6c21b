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

	"sluice.internal/sluice.git/cmd/node/internal/platform/signals"
	"sluice.internal/sluice.git/configs"
)

// guardProcess is the guard of this process.
type guardProcess struct {
	cmd   *exec.Cmd
	state *stateFile
	ended chan struct{}

	stdin        *os.File // the guard's standard input
	instructions guardInstructions
}

// pidfdFile is the descriptor number at which a guard inherits the pidfd of the node that it watches.
const pidfdFile = 3

// startGuard starts the guard of this process.
func startGuard(cfg *configs.Config, s *stateFile) (*guardProcess, error) {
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
	g := &guardProcess{cmd: cmd, state: s, ended: make(chan struct{}), stdin: orders, instructions: instructionsFor(cfg, s)}
	go func() {
		_ = cmd.Wait()
		close(g.ended)
	}()
	return g, g.send()
}

// send sends the guard its current instructions, which replace the previous ones.
func (g *guardProcess) send() error {
	if err := g.stdin.SetWriteDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	return json.NewEncoder(g.stdin).Encode(g.instructions)
}

// logIn sends new Redis credentials to the guard, if there is one.
func (g *guardProcess) logIn(username, password string) error {
	if g == nil || g.instructions.Redis.Username == username && g.instructions.Secrets[0] == password {
		return nil
	}
	g.instructions.Redis.Username, g.instructions.Secrets[0] = username, password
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
