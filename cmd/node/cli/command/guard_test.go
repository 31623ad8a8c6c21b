package command

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/redisd"
)

// program is a node that runs from the real binary, with its guard process.
type program struct {
	t      *testing.T
	binary string
	config string
	flags  []string // more flags of serve
	env    []string // the environment of serve; nil for the test's own
	health string
	cmd    *exec.Cmd
	log    string
	exited chan error
	socket *os.File // the listening socket that systemd would pass; nil for none
	attr   *syscall.SysProcAttr
	server *sandbox.Server
	redis  *redisd.Server
}

// start runs `serve` and waits until the node is ready.
func (p *program) start() {
	p.t.Helper()
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		p.t.Fatal(err)
	}
	defer nodetest.MustClose(p.t, log)
	p.exited = make(chan error, 1)
	p.cmd = exec.Command(p.binary, append([]string{"serve", "--config", p.config}, p.flags...)...)
	p.cmd.Env = p.env
	if p.socket != nil {
		// As with systemd, LISTEN_PID names the process that the socket is meant for.
		p.cmd = exec.Command("sh", "-c", `LISTEN_PID=$$ exec "$0" "$@"`, p.binary, "serve", "--config", p.config)
		p.cmd.Env = append(os.Environ(), "LISTEN_FDS=1")
		p.cmd.ExtraFiles = []*os.File{p.socket}
	}
	p.cmd.Env = append(p.cmd.Environ(), "XDG_STATE_HOME="+filepath.Join(filepath.Dir(p.log), "state-home"))
	p.cmd.SysProcAttr = p.attr
	p.cmd.Stderr = log // use a file: with a pipe, Wait would also wait for the guard, which inherits it
	if err := p.cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	cmd, exited := p.cmd, p.exited
	go func() { exited <- cmd.Wait() }()
	p.t.Cleanup(func() {
		_ = cmd.Process.Kill() // normally the process has already exited
		p.killGuards()
		text, _ := os.ReadFile(p.log)
		if strings.Contains(string(text), "WARNING: DATA RACE") { // a killed process has no exit status for this
			p.t.Error("a process of the node has a data race")
		}
		if p.t.Failed() {
			p.t.Logf("log:\n%s", text)
		}
	})
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testwait.Timeout}
	nodetest.Eventually(p.t, "the node is ready", func() bool {
		r, err := client.Get("http://" + p.health + "/health/ready")
		if err != nil {
			return false
		}
		_ = r.Body.Close()
		return r.StatusCode == http.StatusOK
	})
}

// processes returns the PIDs of the binary's nodes and guards.
func (p *program) processes() (nodes, guards []int) {
	p.t.Helper()
	entries, err := os.ReadDir("/proc")
	if err != nil {
		p.t.Skip("no /proc")
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		b, err := os.ReadFile(filepath.Join("/proc", e.Name(), "cmdline"))
		args := strings.Split(string(b), "\x00")
		switch {
		case err != nil || len(args) < 2 || args[0] != p.binary: // a process that has ended has no arguments
		case args[1] == "guard":
			guards = append(guards, pid)
		default:
			nodes = append(nodes, pid)
		}
	}
	return nodes, guards
}

// killGuards ends the guards of a killed node. Otherwise they would keep waiting for Redis, which
// stops when the test ends.
func (p *program) killGuards() {
	if _, err := os.Stat("/proc/self"); err != nil {
		return
	}
	_, guards := p.processes()
	for _, pid := range guards {
		_ = syscall.Kill(pid, syscall.SIGKILL) // the guard may have exited already
	}
}

func (p *program) kill(pid int) {
	p.t.Helper()
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		p.t.Fatal(err)
	}
}

// wait waits for the node to exit.
func (p *program) wait() error {
	p.t.Helper()
	select {
	case err := <-p.exited:
		return err
	case <-time.After(testwait.Timeout):
		p.t.Fatal("the node does not end")
		return nil
	}
}

// builtProgram is the content of the binary, which is built once for all tests. With the race detector it is
// this test binary, which TestMain runs as the program, so that the detector also watches the nodes.
var builtProgram = sync.OnceValues(func() ([]byte, error) {
	if raceEnabled {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		return os.ReadFile(self)
	}
	tmp, err := os.MkdirTemp("", "sluice")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	cmd := exec.Command("go", "build", "-o", filepath.Join(tmp, "sluice"), "../../sluice")
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build: %w\n%s", err, out)
	}
	return os.ReadFile(filepath.Join(tmp, "sluice"))
})

// newProgram installs the program and writes its configuration.
func newProgram(t *testing.T, s *sandbox.Server, r *redisd.Server) *program {
	t.Helper()
	dir := t.TempDir()
	p := &program{t: t, server: s, redis: r, binary: filepath.Join(dir, "sluice"), config: filepath.Join(dir, "sluice.yaml"), log: filepath.Join(dir, "log"), health: fmt.Sprintf("127.0.0.1:%d", nodetest.Port(t))}
	text, err := builtProgram()
	if err != nil {
		t.Fatal(err)
	}
	write(t, p.binary, text)
	_, port, err := net.SplitHostPort(p.health)
	if err != nil {
		t.Fatal(err)
	}
	sql := s.Addr().(*net.TCPAddr)
	text = fmt.Appendf(nil, `
proxy: {instance_id: node-1, listen_addr: 127.0.0.1, admin_addr: 127.0.0.1, listen_port: 0, health_check_port: %s, metrics_port: 0}
redis: {addr: "%s", heartbeat_interval: 500ms}
gossip: {bind_addr: 127.0.0.1, bind_port: 0, peer_port: 0, preset: local, cluster_name: test}
limits: {hold_time: 60s, loan_time: 5s, state_dir: "%s", bootstrap: true}
shutdown_timeout: 2s
buckets: [{id: bucket-001, host: %s, port: %d, databases: [app1], max_connections: 5}]
`, port, r.Addr(), dir, sql.IP, sql.Port)
	if err := os.WriteFile(p.config, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return p
}

// awaitSlotOwner waits until the node's only ledger session owns all slots, and returns that session.
func awaitSlotOwner(t *testing.T, l keeper.Ledger) (s limits.Session) {
	t.Helper()
	nodetest.Eventually(t, "one session owns the slots", func() bool {
		all := nodetest.SessionsOf(t, l, "node-1")
		for session, st := range all {
			s = session
			if st.Held["bucket-001"] == 5 {
				return len(all) == 1
			}
		}
		return false
	})
	return s
}

// The guard or the restarted node reports a killed node. A graceful shutdown is not reported as a
// crash.
func TestProgramsReportADeath(t *testing.T) {
	if _, err := os.Stat("/proc/self/stat"); err != nil {
		t.Skip("guards need Linux")
	}
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	r, err := redisd.Start("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	p := newProgram(t, s, r)
	ledger := nodetest.Ledger(t, r.Addr(), "test")
	gone := func(what string, old limits.Session) {
		t.Helper()
		took := nodetest.Eventually(t, what, func() bool {
			_, there := nodetest.SessionsOf(t, ledger, "node-1")[old]
			return !there
		})
		t.Logf("%s: its session is over after %v", what, took)
	}

	p.start()
	first := awaitSlotOwner(t, ledger)
	_, guards := p.processes()
	if len(guards) != 1 {
		t.Fatalf("%d guards", len(guards))
	}
	p.kill(p.cmd.Process.Pid)
	_ = p.wait()
	gone("node killed, guard alive", first)
	nodetest.Eventually(t, "the guard has ended", func() bool { n, g := p.processes(); return len(n)+len(g) == 0 })

	p.start()
	second := awaitSlotOwner(t, ledger)
	_, guards = p.processes()
	p.kill(guards[0])
	nodetest.Eventually(t, "the guard is dead", func() bool { _, g := p.processes(); return len(g) == 0 })
	p.kill(p.cmd.Process.Pid)
	_ = p.wait()
	if _, there := nodetest.SessionsOf(t, ledger, "node-1")[second]; !there {
		t.Error("the session is over though nobody could tell")
	}
	p.start()
	gone("node and guard killed, successor started", second)
	third := awaitSlotOwner(t, ledger)

	start := time.Now()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := p.wait(); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
	t.Logf("left in order in %v", time.Since(start))
	if all := nodetest.SessionsOf(t, ledger, "node-1"); len(all) > 0 {
		t.Errorf("a node left in order, and the ledger has %v (it was %s)", all, third)
	}
	if n, g := p.processes(); len(n)+len(g) > 0 {
		t.Errorf("processes are left: nodes %v, guards %v", n, g)
	}
}
