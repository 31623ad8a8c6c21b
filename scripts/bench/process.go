package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// process is a child process of the benchmark.
type process struct {
	*rig.Process
	name              string
	in                io.WriteCloser // in and out are the child's stdin and stdout; nil unless it was started with pipes
	out               io.ReadCloser
	lines             *bufio.Reader // reads from out
	cancelTermination func() bool   // keeps the end of the context from sending SIGTERM
}

// startTimeout is how long a child may take to start.
const startTimeout = 15 * time.Second

// stopTimeout is how long a child may take to exit by itself.
const stopTimeout = 5 * time.Second

// startProcess runs a command whose output goes to a file in dir. The child is
// terminated when ctx ends.
func startProcess(ctx context.Context, dir, name, path string, args ...string) (*process, error) {
	p, err := rig.StartProcess(name, filepath.Join(dir, name+".log"), append([]string{path}, args...))
	return terminateOnCancel(ctx, &process{Process: p, name: name}, err)
}

// startWithPipes is startProcess with pipes for standard input and output.
func startWithPipes(ctx context.Context, dir, name, path string, args ...string) (*process, error) {
	p, in, out, err := rig.StartTalking(name, filepath.Join(dir, name+".log"), append([]string{path}, args...))
	return terminateOnCancel(ctx, &process{Process: p, name: name, in: in, out: out, lines: bufio.NewReader(out)}, err)
}

func terminateOnCancel(ctx context.Context, p *process, err error) (*process, error) {
	if err != nil {
		return nil, err
	}
	p.cancelTermination = context.AfterFunc(ctx, func() { _ = p.Signal(syscall.SIGTERM) })
	return p, nil
}

// readLine returns the next line the process prints that begins with prefix.
func (p *process) readLine(prefix string) (string, error) {
	for {
		line, err := p.lines.ReadString('\n')
		if err != nil {
			return "", p.withOutput(err)
		}
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			return strings.TrimSpace(rest), nil
		}
	}
}

// withOutput adds the process's last output to an error.
func (p *process) withOutput(err error) error {
	return fmt.Errorf("%s: %w; it said:\n%s", p.name, err, p.Tail())
}

// stop ends the process and waits for it.
func (p *process) stop() {
	p.cancelTermination()
	if p.out != nil { // the child must not block on a full pipe
		_ = p.in.Close()
		_ = p.out.Close()
	}
	_ = p.End(syscall.SIGTERM, stopTimeout)
}

// waitListening connects to address until something listens there.
func (p *process) waitListening(ctx context.Context, address string) error {
	return p.AwaitReady(ctx, startTimeout, func() bool {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return err == nil && c.Close() == nil
	})
}

// waitReady connects to address until a client can log in.
func (p *process) waitReady(ctx context.Context, address string, l login) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var err error
	if !rig.Eventually(ctx, startTimeout, func() bool { err = connectOnce(ctx, address, l, false); return err == nil }) {
		return p.withOutput(fmt.Errorf("not ready at %s: %w", address, err))
	}
	return nil
}

// cpuTime returns the CPU time that a process has used so far, or 0 if it is unknown.
func cpuTime(pid int) time.Duration {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	// The second field is the name in parentheses, which may contain spaces.
	_, after, _ := strings.Cut(string(b), ") ")
	fields := strings.Fields(after)
	const utime, stime, perSecond = 11, 12, 100
	if len(fields) <= stime {
		return 0
	}
	user, _ := strconv.Atoi(fields[utime])
	system, _ := strconv.Atoi(fields[stime])
	return time.Duration(user+system) * time.Second / perSecond
}

// residentBytes returns the resident memory of a process.
func residentBytes(pid int) (float64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			kib, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(rest), "kB")))
			return float64(kib) * 1024, err
		}
	}
	return 0, errors.New("no VmRSS in /proc/pid/status")
}

// freePorts returns ports on loopback that nothing listens on at the moment.
func (l *lab) freePorts(n int) ([]int, error) {
	ports := make([]int, n)
	for i := range ports {
		var err error
		if ports[i], err = l.ports.Take(); err != nil {
			return nil, err
		}
	}
	return ports, nil
}

func loopbackAddress(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
