package command

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/cmd/node/upgrade"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/redisd"
)

// newRestartableProgram returns a program with a fixed client port. If alone is set, it has no fleet.
func newRestartableProgram(t *testing.T, alone bool) (p *program, clients net.Addr) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{})
	r, err := redisd.Start("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	p = newProgram(t, s, r)
	port := nodetest.Port(t)
	edit(t, p.config, "listen_port: 0", fmt.Sprintf("listen_port: %d", port))
	if alone {
		edit(t, p.config, r.Addr(), "")
	}
	return p, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}
}

func edit(t *testing.T, file, old, now string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil && !strings.Contains(string(text), old) {
		t.Fatalf("%s has no %q", file, old)
	}
	if err == nil {
		err = os.WriteFile(file, []byte(strings.Replace(string(text), old, now, 1)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// reconnectingClients are clients that repeatedly connect, query and disconnect, without retries.
type reconnectingClients struct {
	t       *testing.T
	served  atomic.Int64
	failed  atomic.Int64
	longest atomic.Int64
	stop    context.CancelFunc
	all     sync.WaitGroup
	visits  sync.RWMutex // each client holds a read lock while it is connected
}

func startReconnectingClients(t *testing.T, to net.Addr) *reconnectingClients {
	t.Helper()
	connector, err := mssql.NewConnector(nodetest.DSN(to, "app1"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	n := &reconnectingClients{t: t, stop: stop}
	for range 4 {
		n.all.Go(func() {
			for ctx.Err() == nil {
				n.visits.RLock()
				start := time.Now()
				err := queryOnce(connector)
				n.visits.RUnlock()
				if err != nil {
					t.Errorf("a client that came at %s failed after %v: %v", start.Format(time.StampMilli), time.Since(start), err)
					n.failed.Add(1)
				}
				n.served.Add(1)
				n.longest.Store(max(n.longest.Load(), int64(time.Since(start))))
			}
		})
	}
	t.Cleanup(func() { stop(); n.all.Wait() })
	return n
}

func queryOnce(c *mssql.Connector) error {
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
	defer cancel()
	conn, err := c.Connect(ctx)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	return errors.Join(conn.(driver.Pinger).Ping(ctx), conn.Close())
}

// withoutClients waits for the connected clients to leave, and calls f before the next ones come.
func (n *reconnectingClients) withoutClients(f func()) {
	n.visits.Lock()
	defer n.visits.Unlock()
	f()
}

// end stops the clients after a thousand have been served.
func (n *reconnectingClients) end() {
	n.t.Helper()
	for served := n.served.Load(); served < 1000; served = n.served.Load() {
		nodetest.Eventually(n.t, "another client has come", func() bool { return n.served.Load() > served })
	}
	n.stop()
	n.all.Wait()
	n.t.Logf("%d clients, %d failed, the longest took %v", n.served.Load(), n.failed.Load(), time.Duration(n.longest.Load()))
}

// Signals that are repeated during a slow drain do not kill the process as the new version starts.
func TestProgramIsSignalledWhileItIsUpgraded(t *testing.T) {
	t.Parallel()
	p, _ := newRestartableProgram(t, true)
	p.start()
	install(t, p.binary)
	signal := func() {
		t.Helper()
		select {
		case err := <-p.exited:
			t.Fatal("the program has ended: ", err)
		default:
		}
		for _, s := range []os.Signal{syscall.SIGUSR2, syscall.SIGHUP} {
			if err := p.cmd.Process.Signal(s); err != nil {
				t.Fatalf("%v: %v, the program has ended: %v", s, err, p.wait())
			}
		}
	}
	for end := time.Now().Add(30 * time.Second); !runs(t, p.status().PID, p.binary); signal() {
		if time.Now().After(end) {
			t.Fatal("SIGUSR2 does not upgrade the program")
		}
	}
	for range 1000 {
		signal()
	}
	nodetest.Eventually(t, "the next program is ready", func() bool {
		return exec.Command(p.binary, "health", "--ready", "--address", p.health).Run() == nil
	})
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := p.wait(); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
}

// A reload signal does not kill a process that is still reading its configuration.
func TestProgramIsReloadedWhileItStarts(t *testing.T) {
	t.Parallel()
	p, _ := newRestartableProgram(t, true)
	slow := p.config + ".slow"
	if err := syscall.Mkfifo(slow, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(p.binary, "serve", "--config", slow)
	cmd.Env = append(cmd.Environ(), "XDG_STATE_HOME="+t.TempDir())
	var said strings.Builder
	cmd.Stderr = &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(slow, os.O_WRONLY, 0) // blocks until the program opens the file for reading
	if err == nil {
		err = cmd.Process.Signal(syscall.SIGHUP)
	}
	if err == nil {
		err = os.Remove(slow) // the first read sees an empty file, and the next finds none
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 || !strings.Contains(said.String(), slow) {
		t.Errorf("%v: %s", err, said.String())
	}
}

// A node that is stopped while it drains for an upgrade does not start the new version.
func TestProgramIsToldToEndWhileItIsUpgraded(t *testing.T) {
	t.Parallel()
	p, port := newRestartableProgram(t, true)
	edit(t, p.config, "shutdown_timeout", fmt.Sprintf("admin: {users: [{user: operator, password: %s, roles: [admin]}]}\nshutdown_delay: 3s\nshutdown_timeout", nodetest.Password))
	p.start()
	console := nodetest.Conn(t, nodetest.DSN(port, "sluice", "user", "operator"))
	edit(t, p.config, "id: bucket-001", "id: renamed") // renaming a bucket forces the node to drain before the upgrade
	if err := p.cmd.Process.Signal(syscall.SIGUSR2); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the program is about to end", func() bool {
		text, err := os.ReadFile(p.log)
		return err == nil && strings.Contains(string(text), "readiness check now fails")
	})
	if _, err := console.ExecContext(t.Context(), "SHUTDOWN"); err != nil {
		t.Fatal(err)
	}
	if err := p.wait(); err != nil {
		t.Error(err)
	}
}

// A node that is stopped while it checks the new binary reports no error.
func TestProgramIsToldToEndBeforeItIsUpgraded(t *testing.T) {
	t.Parallel()
	p, _ := newRestartableProgram(t, true)
	p.start()
	asked := p.binary + ".asked"
	next := fmt.Sprintf("#!/bin/sh\n: > %s\nexec sleep 60\n", asked)
	if err := os.Remove(p.binary); err != nil {
		t.Fatal(err)
	}
	write(t, p.binary, []byte(next))
	if err := p.cmd.Process.Signal(syscall.SIGUSR2); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the next program is asked", func() bool {
		_, err := os.Stat(asked)
		return err == nil
	})
	if err := errors.Join(p.cmd.Process.Signal(syscall.SIGTERM), p.wait()); err != nil {
		t.Error(err)
	}
	if text, err := os.ReadFile(p.log); err != nil || strings.Contains(string(text), "level=ERROR") {
		t.Errorf("%v, the log has errors", err)
	}
}

// The upgrade command sends the admin token to the node.
func TestUpgradeHasTheToken(t *testing.T) {
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
	c.Admin.Token = "right"
	n := nodetest.Start(t, c)
	for token, want := range map[string]string{"right": upgrade.ErrNoNext.Error(), "wrong": "403", "": "403"} {
		t.Setenv("SLUICE_ADMIN_TOKEN", token)
		err := run(t.Context(), []string{"upgrade", "--address", n.Addr("health").String()}, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the token %q: %v, not %s", token, err, want)
		}
	}
}

func TestUpgradeAtAPortWithoutDebugPages(t *testing.T) {
	health := httptest.NewServer(http.NotFoundHandler())
	defer health.Close()
	err := run(t.Context(), []string{"upgrade", "--address", health.Listener.Addr().String()}, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "admin.debug_addr") {
		t.Errorf("%v, which does not say what to do", err)
	}
}

// write creates an executable file.
func write(t *testing.T, file string, text []byte) {
	t.Helper()
	// A process forked by another test would briefly inherit the writable descriptor, and executing
	// the file would then fail.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(file, text, 0o700); err != nil {
		t.Fatal(err)
	}
}

// install replaces a binary with a copy of itself, as a package upgrade would.
func install(t *testing.T, file string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		write(t, file+".new", text)
		err = os.Rename(file+".new", file)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// runs reports whether a process is running the binary that is now at that path.
func runs(t *testing.T, pid int, file string) bool {
	t.Helper()
	if _, err := os.Stat("/proc/self/exe"); err != nil {
		t.Skip("no /proc")
	}
	running, err := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
	if err != nil {
		return false // happens briefly during exec
	}
	installed, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	return os.SameFile(running, installed)
}

// With systemd socket activation, no client is refused during an upgrade, while the node is stopped, or
// while it starts.
func TestProgramWithASocketOfSystemd(t *testing.T) {
	t.Parallel()
	p, port := newRestartableProgram(t, false)
	l, err := net.Listen("tcp", port.String())
	if err != nil {
		t.Fatal(err)
	}
	if p.socket, err = l.(*net.TCPListener).File(); err != nil {
		t.Fatal(err)
	}
	defer nodetest.MustClose(t, p.socket)
	nodetest.MustClose(t, l)
	p.start()
	clients := startReconnectingClients(t, port)
	for range 3 {
		p.upgrade()
		// A drain disconnects the clients that it has accepted, unless they leave within a second.
		clients.withoutClients(func() {
			p.signal(syscall.SIGTERM)
			if err := p.wait(); err != nil {
				t.Errorf("after SIGTERM: %v", err)
			}
		})
		p.start()
	}
	clients.end()
}
