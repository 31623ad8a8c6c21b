package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// gracePeriod is how long an interrupted command may take to exit.
const gracePeriod = 10 * time.Second

// command is a program to run within a time limit.
type command struct {
	args    []string
	env     []string // in addition to the inherited variables
	timeout time.Duration
}

// run runs the command and waits for it to exit. The command gets its own process group, so the
// terminal's Ctrl-C does not reach it directly. When ctx ends or the timeout expires, run sends
// SIGINT to the whole group, and then kills any process that remains.
func (c command) run(ctx context.Context, stdout, stderr io.Writer) error {
	ctx, cancel := withTimeout(ctx, c.timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.args[0], c.args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), c.env...), stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = gracePeriod
	err := cmd.Run()
	if err == nil || ctx.Err() == nil {
		return err
	}
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the group is usually empty by now
	}
	return context.Cause(ctx)
}

// output returns the standard output. The error includes the standard error.
func (c command) output(ctx context.Context) (string, error) {
	var stdout strings.Builder
	var stderr excerpt
	if err := c.run(ctx, &stdout, &stderr); err != nil {
		return "", fmt.Errorf("%w\n%s", err, &stderr)
	}
	return strings.TrimSpace(stdout.String()), nil
}

func withTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
}

// poll calls attempt every second until it returns true, and returns the error of that last call.
// If ctx ends first, the returned error wraps both context.Cause(ctx) and the latest attempt's
// error.
func poll(ctx context.Context, attempt func() (done bool, err error)) error {
	var last error
	for {
		done, err := attempt()
		if done {
			return err
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), last)
		case <-time.After(time.Second):
		}
	}
}

// isExitError reports whether err is a program's own exit status, and not a timeout or an interruption.
func isExitError(err error) bool {
	var exit *exec.ExitError
	return errors.As(err, &exit)
}
