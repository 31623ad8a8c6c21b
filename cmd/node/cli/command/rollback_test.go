package command

import (
	"database/sql"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

// threeProcesses starts the node, and leaves a pinned client in each of two previous processes. Neither is
// the main process.
func (p *program) threeProcesses(port net.Addr) (clients []*sql.Conn, pids []int) {
	p.t.Helper()
	p.start()
	pid := p.upgrade()
	p.awaitEndOfOverlap()
	for _, app := range []string{"oldest", "middle"} {
		clients, pids = append(clients, pinnedClient(p.t, port, "app name", app)), append(pids, pid)
		if err := p.tryUpgrade(p.t.Context(), "--keep-clients"); err != nil {
			p.t.Fatal(err)
		}
		pid = p.status().PID
	}
	return clients, pids
}

// wantReloadIn checks that a reload reaches the given number of processes.
func (p *program) wantReloadIn(processes int, from, to string) {
	p.t.Helper()
	edit(p.t, p.config, "queue_timeout: "+from, "queue_timeout: "+to)
	p.mustCommand("RELOAD")
	reloaded := regexp.MustCompile(`proxy.queue_timeout\W+(value\W+)?` + to)
	nodetest.Eventually(p.t, fmt.Sprint(processes, " processes have reloaded"), func() bool {
		rows, err := p.command("FLEET SHOW CONFIG") // it fails while an ended process has slots
		return err == nil && len(reloaded.FindAllString(rows, -1)) == processes
	})
}

// fillPool checks that the node can use every slot that the given number of pinned clients leaves.
func (p *program) fillPool(port net.Addr, pinned int) {
	p.t.Helper()
	all := openTransactions(p.t, port, limit-pinned)
	waiting := query(p.t, port)
	p.awaitWaiting()
	finish(p.t, all...)
	mustSucceed(p.t, "the waiting client is served", waiting)
}

func TestProgramCoversTwoPreviousProcesses(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		clients, _ := p.threeProcesses(port)
		wantMatch(t, p.mustCommand("SHOW PREVIOUS"), "oldest.*pinned.*middle.*pinned")
		p.wantReloadIn(3, "5m", "6m")
		p.fillPool(port, 2)
		for i, c := range clients {
			p.mustCommand("PAUSE DATABASE app1")
			held := make(chan error, 1)
			go func() { held <- useCart(t, c) }()
			nodetest.Eventually(t, fmt.Sprint("client ", i, " is held"), func() bool { return strings.Contains(p.mustCommand("SHOW PREVIOUS"), "operator: RESUME") })
			p.mustCommand("RESUME DATABASE app1")
			mustSucceed(t, "the client continues", held)
		}

		// The oldest process passes a client to the serving one, which it has not started.
		if _, err := clients[0].ExecContext(t.Context(), "DROP TABLE #cart"); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, "the client has passed", func() bool { return p.status().PassedClients == 1 })
		nodetest.One[int](t, clients[0], "SELECT 1")
		wantMatch(t, useCart(t, clients[1]), "<nil>")
		wantMatch(t, p.mustCommand("KILL WHERE database = 'app1' AND app = 'middle'"), "clients killed: 1")
		_ = useCart(t, clients[1]) // receives the error that explains the disconnect
		p.awaitEndOfOverlap()
		if got := p.status().Crashes; len(got) > 0 {
			t.Errorf("crashes: %v", got)
		}
		p.stop()
	})
}

// Without Redis, the oldest process has the ledger.
func TestProgramOutlivesEitherPreviousProcess(t *testing.T) {
	t.Parallel()
	for victim, name := range []string{"oldest", "middle"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
				edit(t, p.config, "limits: {", "limits: {guard: false, hold_time: 1h, ")
				edit(t, p.config, "hold_time: 60s, ", "")
				edit(t, p.config, "shutdown_timeout: 10m", "shutdown_timeout: 1s")
				clients, pids := p.threeProcesses(port)
				p.kill(pids[victim])
				p.fillPool(port, 1)
				p.wantReloadIn(2, "5m", "6m")
				nodetest.Eventually(t, "the status reports the crash", func() bool {
					return strings.Contains(p.output("status", "--json"), fmt.Sprintf("process %d (version %s) crashed", pids[victim], programVersion()))
				})
				wantMatch(t, p.output("upgrade", "--keep-clients"), "error: <nil>")
				p.fillPool(port, 1)
				wantMatch(t, useCart(t, clients[1-victim]), "<nil>")
				p.stop()
			})
		})
	}
}

func TestProgramKeepsPreviousClientsIfASecondUpgradeFails(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		edit(t, p.config, "shutdown_timeout: 10m", "shutdown_timeout: 1s\ntls: {mode: optional}")
		p.start()
		old := pinnedClient(t, port, "encrypt", "disable")
		p.upgrade()
		edit(t, p.config, "tls: {mode: optional}", "tls: {mode: required}")
		wantMatch(t, p.output("upgrade"), "would drain 1 client that the new configuration refuses")
		edit(t, p.config, "tls: {mode: required}", "tls: {mode: optional}")
		good, _ := builtProgram()
		write(t, p.binary+".good", good)
		p.installBinary(fmt.Appendf(nil, "#!/bin/sh\n[ \"$1\" = serve ] && exit 3\nexec %s.good \"$@\"\n", p.binary))
		wantMatch(t, p.output("upgrade"), "exit status 3")
		wantMatch(t, useCart(t, old), "<nil>")
		p.wantReloadIn(2, "5m", "6m")

		p.installBinary(good)
		edit(t, p.config, "tls: {mode: optional}", "tls: {mode: required}")
		wantMatch(t, p.output("upgrade", "--keep-clients=false"), "drains 1 client that the new configuration refuses.*error: <nil>")
		nodetest.Eventually(t, "the unencrypted client is disconnected", func() bool { return useCart(t, old) != nil })
		p.stop()
	})
}

func TestProgramReportsACrashAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	p, port := newLongDrainProgram(t, false)
	other, err := configs.Load(configs.Sources{Files: []string{p.config}})
	if err != nil {
		t.Fatal(err)
	}
	gossip := gossipPort(t)
	edit(t, p.config, "bind_port: 0, peer_port: 0", fmt.Sprintf("bind_port: %d, peer_port: %d", gossip, nodetest.Port(t)))
	edit(t, p.config, "shutdown_timeout: 10m", "shutdown_timeout: 1s")
	_, pids := p.threeProcesses(port)
	other.Proxy.InstanceID, other.Proxy.ListenPort, other.Proxy.HealthCheckPort, other.Limits.Guard = "node-2", 0, 0, false
	other.Gossip.Join = []string{fmt.Sprint("127.0.0.1:", gossip)}
	n := nodetest.Start(t, other)
	statusOfOther := (&program{t: t, health: n.Addr("health").String()}).output
	nodetest.Eventually(t, "node-2 reaches both previous processes", func() bool {
		out := statusOfOther("status", "--json")
		return strings.Contains(out, fmt.Sprint("pid ", pids[0])) && strings.Contains(out, fmt.Sprint("pid ", pids[1]))
	})

	before, upgraded := p.status().PID, make(chan string, 1)
	go func() { upgraded <- p.output("upgrade", "--keep-clients=false", "--watch", "1h", "--timeout", "1h") }()
	nodetest.Eventually(t, "the last process is ready", func() bool {
		pid := p.status().PID
		rows, _ := p.command("SHOW PROCESSES")
		return pid != before && pid != 0 && strings.Contains(rows, fmt.Sprint(pid)) && !strings.Contains(rows, fmt.Sprint(before))
	})
	p.kill(p.status().PID)
	nodetest.Eventually(t, "the command has ended", func() bool { return len(upgraded) > 0 })
	wantMatch(t, <-upgraded, "error: the new version has ended")
	if p.wait() == nil {
		t.Error("the main process reports a graceful shutdown")
	}
	p.awaitNoProcess()
	p.start()
	nodetest.Eventually(t, "node-2 reports the crash", func() bool { return strings.Contains(statusOfOther("status", "--json"), "crashed or was killed") })
	if got := p.status().Crashes; len(got) != 1 {
		t.Errorf("only one process was killed, but the node reports %v", got)
	}
	p.checkPeak(limit)
	p.stop()
}
