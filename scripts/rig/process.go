package rig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// Process is a child process. It is killed by the kernel if this process dies.
type Process struct {
	name          string
	cmd           *exec.Cmd
	log           string // path of its output
	done          chan struct{}
	err           error       // result of Wait; valid once done is closed
	exitRequested atomic.Bool // its exit was requested
}

// StartProcess runs a command whose output is appended to a file.
func StartProcess(name, log string, argv []string) (*Process, error) {
	return start(name, log, argv, func(*exec.Cmd) {})
}

// StartTalking is like StartProcess, but returns pipes to the command's stdin and
// stdout. Only stderr goes to the file.
func StartTalking(name, log string, argv []string) (p *Process, in io.WriteCloser, out io.ReadCloser, err error) {
	stdin, in, err := os.Pipe()
	if err != nil {
		return nil, nil, nil, err
	}
	defer stdin.Close() // the child has its own descriptor
	out, stdout, err := os.Pipe()
	if err != nil {
		return nil, nil, nil, errors.Join(err, in.Close())
	}
	defer stdout.Close()
	if p, err = start(name, log, argv, func(cmd *exec.Cmd) { cmd.Stdin, cmd.Stdout = stdin, stdout }); err != nil {
		return nil, nil, nil, errors.Join(err, in.Close(), out.Close())
	}
	return p, in, out, nil
}

// start runs a command whose output goes to the log, unless adjust redirects it.
func start(name, log string, argv []string, adjust func(*exec.Cmd)) (*Process, error) {
	stateHome, err := filepath.Abs(log + ".state") // keeps a node's default state out of the user's home directory
	if err != nil {
		return nil, err
	}
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	fmt.Fprintf(out, "---- %s started at %s\n", name, time.Now().Format("15:04:05.000"))
	p := &Process{name: name, cmd: exec.Command(argv[0], argv[1:]...), log: log, done: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = out, out
	p.cmd.Env = append(environment(), "XDG_STATE_HOME="+stateHome)
	// A separate process group shields the child from Ctrl-C, so that the rig can stop it gracefully.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	adjust(p.cmd)
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// environment returns this process's variables, except those that would configure a node.
func environment() []string {
	var env []string
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "SLUICE_") {
			env = append(env, e)
		}
	}
	return env
}

// Running reports whether the process has not ended.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Wait waits for the process to exit, and returns an error unless it succeeded.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// AwaitReady polls until the process is ready, exits, or runs out of time.
func (p *Process) AwaitReady(ctx context.Context, within time.Duration, ready func() bool) error {
	if Eventually(ctx, within, func() bool { return !p.Running() || ready() }) && p.Running() {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%s did not become ready; its log ends with:\n%s", p.name, p.Tail())
}

// Signal sends a signal. Use End for a signal that terminates the process.
func (p *Process) Signal(s syscall.Signal) error {
	if !p.Running() {
		return fmt.Errorf("%s: %w", p.name, os.ErrProcessDone)
	}
	return p.cmd.Process.Signal(s)
}

// signalGroup sends a signal to the process group that the process leads.
func (p *Process) signalGroup(s syscall.Signal) error {
	if !p.Running() {
		return fmt.Errorf("%s: %w", p.name, os.ErrProcessDone)
	}
	return syscall.Kill(-p.PID(), s)
}

// End sends a terminating signal and waits for the exit. After the timeout, it kills the process.
func (p *Process) End(s syscall.Signal, within time.Duration) error {
	p.exitRequested.Store(true)
	if err := p.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	t := time.NewTimer(within)
	defer t.Stop()
	select {
	case <-p.done:
		return nil
	case <-t.C:
	}
	err := p.cmd.Process.Kill()
	<-p.done
	return errors.Join(err, fmt.Errorf("%s did not end within %v of %v", p.name, within, s))
}

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Tail returns the end of the process's output.
func (p *Process) Tail() string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	const enough = 1500
	return string(bytes.TrimSpace(text[max(0, len(text)-enough):]))
}
