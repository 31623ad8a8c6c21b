package command

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

// Clients connect and disconnect during repeated upgrades, and outnumber the server connections. No
// client fails, and the server's connection count never exceeds the limit.
func TestProgramIsUpgraded(t *testing.T) {
	t.Parallel()
	for _, pooling := range []string{"session", "transaction"} {
		t.Run(pooling, func(t *testing.T) {
			withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
				edit(t, p.config, "pooling: transaction", "pooling: "+pooling)
				edit(t, p.config, "max_connections: 5", "max_connections: 3")
				p.start()
				clients := startReconnectingClients(t, port)
				for range 3 {
					old := openTransactions(t, port, 1)
					install(t, p.binary)
					if !runs(t, p.upgrade(), p.binary) {
						t.Error("the serving process does not run the installed binary")
					}
					served := clients.served.Load()
					nodetest.Eventually(t, "clients are served during the overlap", func() bool { return clients.served.Load() > served+50 })
					finish(t, old...)
				}
				clients.end()
				p.awaitEndOfOverlap()
				finish(t, openTransactions(t, port, 3)...)
				p.checkPeak(3)
				p.stop()
				if c, err := net.Dial("tcp", port.String()); err == nil {
					c.Close()
					t.Error("the port is open after the node has stopped")
				}
			})
		})
	}
}

// A slot passes to the new version as soon as one client of the old version releases it.
func TestProgramUpgradeWithAllSlotsInUse(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		p.start()
		old := openTransactions(t, port, limit)
		p.upgrade()
		result := query(t, port)
		p.awaitWaiting()
		finish(t, old[0])
		mustSucceed(t, "the waiting client is served", result)
		finish(t, old[1:]...)
		p.stop()
	})
}

func TestProgramThirdUpgradeWaitsForTheOldestProcess(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		p.start()
		old := openTransactions(t, port, 1)
		p.upgrade()
		middle := openTransactions(t, port, 1)
		serving := p.upgrade()
		wantMatch(t, p.output("upgrade"), "would drain 1 client that an earlier upgrade left.*--keep-clients=false")
		p.signal(syscall.SIGUSR2)
		nodetest.Eventually(t, "the signal is refused too", func() bool { return strings.Count(fileText(t, p.log), "upgrade refused") == 2 })
		third := make(chan error, 1)
		go func() { third <- p.tryUpgrade(t.Context(), "--keep-clients=false") }()
		p.awaitLog("upgrade waits until the previous version has drained")
		mustSucceed(t, "a client is served meanwhile", query(t, port))
		if h := p.status(); h.PID != serving || !h.Upgrading {
			t.Errorf("process %d serves, upgrading %v; want %d, true", h.PID, h.Upgrading, serving)
		}
		finish(t, old...)
		mustSucceed(t, "the third upgrade completes", third)
		if p.status().PID == serving {
			t.Error("the third upgrade has started no process")
		}
		finish(t, middle...)
		p.stop()
	})
}

// The main process forwards signals while both versions of an upgrade run, and afterwards.
func TestProgramIsSignalledDuringTheOverlap(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		p.start()
		for _, change := range [][2]int{{5, 3}, {3, 4}} {
			old := openTransactions(t, port, 1)
			before := p.status().PID
			p.signal(syscall.SIGUSR2)
			nodetest.Eventually(t, "another process serves", func() bool { pid := p.status().PID; return pid != before && pid != 0 })
			edit(t, p.config, fmt.Sprint("max_connections: ", change[0]), fmt.Sprint("max_connections: ", change[1]))
			p.signal(syscall.SIGHUP)
			nodetest.Eventually(t, "the new version has reloaded", func() bool {
				h := p.status()
				return h.PID != before && len(h.Buckets) > 0 && h.Buckets[0].Limit == int64(change[1])
			})
			finish(t, old...)
			p.awaitEndOfOverlap()
		}
		old := openTransactions(t, port, 1)
		p.upgrade()
		young := openTransactions(t, port, 1)
		p.signal(syscall.SIGTERM)
		nodetest.Eventually(t, "the new version drains", func() bool { return p.status().Status == "draining" })
		finish(t, young...)
		nodetest.Eventually(t, "only the old version has a client", func() bool { h := p.status(); return h.Upgrading && h.Clients == 0 })
		finish(t, old...)
		if err := p.wait(); err != nil {
			t.Errorf("after SIGTERM: %v", err)
		}
		p.awaitNoProcess()
	})
}

// The new version gets the slots of an old one that is killed.
func TestProgramOldVersionIsKilled(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		edit(t, p.config, "limits: {", "limits: {guard: false, hold_time: 1h, ")
		edit(t, p.config, "hold_time: 60s, ", "")
		p.start()
		old := p.upgrade()
		openTransactions(t, port, limit)
		p.upgrade()
		result := query(t, port)
		p.awaitWaiting()
		p.kill(old)
		mustSucceed(t, "the waiting client is served", result)
		finish(t, openTransactions(t, port, limit)...)
		p.upgrade()
		p.stop()
	})
}

// If the main process or the serving one is killed, the whole node ends, so that it can be restarted.
func TestProgramIsKilledDuringTheOverlap(t *testing.T) {
	t.Parallel()
	for _, victim := range []string{"main", "new"} {
		t.Run(victim, func(t *testing.T) {
			withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
				edit(t, p.config, "limits: {", "limits: {guard: false, hold_time: 1h, ")
				edit(t, p.config, "hold_time: 60s, ", "")
				p.start()
				for _, earlierUpgrades := range []int{0, 1} {
					for range earlierUpgrades {
						p.upgrade()
					}
					openTransactions(t, port, 2)
					pid := p.upgrade()
					openTransactions(t, port, limit-2)
					if victim == "main" {
						pid = p.cmd.Process.Pid
					}
					p.kill(pid)
					if err := p.wait(); err == nil {
						t.Error("the main process reports a graceful shutdown")
					}
					p.awaitNoProcess()
					p.start()
					finish(t, openTransactions(t, port, limit)...)
				}
				p.stop()
			})
		})
	}
}

func TestProgramKeepsServingIfTheNewVersionFails(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		p.start()
		serving := p.upgrade()
		p.awaitEndOfOverlap()
		clients, old := startReconnectingClients(t, port), openTransactions(t, port, 1)
		fails := func(want string, flags ...string) {
			t.Helper()
			if err := p.tryUpgrade(t.Context(), flags...); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
			if h := p.status(); h.PID != serving || h.Why != "" {
				t.Errorf("after %q: process %d is %s: %s", want, h.PID, h.Status, h.Why)
			}
		}
		occupied, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer occupied.Close()
		taken := occupied.Addr().(*net.TCPAddr).Port
		changes := [][3]string{
			{"shutdown_timeout: 10m", "shutdown_timeout: never", "shutdown_timeout"},
			{"metrics_port: 0", fmt.Sprint("metrics_port: ", taken), "address already in use"},
		}
		if p.status().Fleet != nil {
			changes = append(changes, [3]string{"peer_port: 0", fmt.Sprint("peer_port: ", taken), "listen for other nodes"})
		}
		for _, c := range changes {
			edit(t, p.config, c[0], c[1])
			fails(c[2])
			edit(t, p.config, c[1], c[0])
		}

		good, _ := builtProgram()
		write(t, p.binary+".good", good)
		onServe := func(action string) []byte {
			return fmt.Appendf(nil, "#!/bin/sh\n[ \"$1\" = serve ] && %s\nexec %s.good \"$@\"\n", action, p.binary)
		}
		p.installBinary(good[:100])
		fails(p.binary)
		p.installBinary([]byte("#!/bin/sh\n"))
		fails("not a Sluice binary")
		p.installBinary(onServe("exit 3"))
		fails("exit status 3")
		p.installBinary(onServe("while read -r _ <&3; do :; done && exit"))
		fails("not ready within 2s", "--timeout", "2s")

		finish(t, old...)
		p.installBinary(good)
		nodetest.Eventually(t, "a later upgrade succeeds", func() bool { return p.tryUpgrade(t.Context()) == nil })
		clients.end()
		finish(t, openTransactions(t, port, limit)...)
		p.stop()
	})
}

// Pauses survive an upgrade, and FLEET commands reach the clients of both versions.
func TestProgramConsoleDuringTheOverlap(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		if text, _ := os.ReadFile(p.config); !strings.Contains(string(text), p.redis.Addr()) {
			edit(t, p.config, `state_dir: "`, `state_dir: ""} #`) // without a state directory, pauses are kept only in memory
		}
		p.start()
		old := openTransactions(t, port, 1)[0]
		for _, c := range []string{"PAUSE USER reports", "PAUSE bucket-001 0", "DISABLE bucket-001"} {
			p.mustCommand(c)
		}
		p.upgrade()
		nodetest.Eventually(t, "the new version has the pauses", func() bool {
			h := p.status()
			return len(h.Pauses) == 1 && h.Pauses[0].Name == "reports" && h.Buckets[0].Paused && h.Buckets[0].Off
		})
		if rows := p.mustCommand("PAUSE bucket-001 0"); !strings.Contains(rows, "backends are still in use") {
			t.Errorf("PAUSE does not count the connection of the other version:\n%s", rows)
		}
		p.mustCommand("ENABLE bucket-001")
		p.mustCommand("FLEET RESUME bucket-001")
		if _, err := p.command("PAUSE DATABASE app1 0"); err == nil || !strings.Contains(err.Error(), "open transaction") {
			t.Errorf("PAUSE DATABASE with a transaction open in the old version: %v", err)
		}
		p.mustCommand("RESUME DATABASE app1")
		mustSucceed(t, "a client is served", query(t, port))
		p.mustCommand(fmt.Sprintf("FLEET KILL WHERE spid = %d", old.spid))
		if err := old.Commit(); err == nil {
			t.Error("the client of the old version was not killed")
		}
		p.awaitEndOfOverlap()
		p.stop()
	})
}

// A limit that was edited before the upgrade applies once the old version has ended.
func TestProgramUpgradeAppliesANewLimit(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		edit(t, p.config, "max_connections: 5", "max_connections: 2")
		p.start()
		old := openTransactions(t, port, 2)
		edit(t, p.config, "max_connections: 2", "max_connections: 5")
		p.upgrade()
		finish(t, old...)
		finish(t, openTransactions(t, port, 5)...)
		p.stop()
	})
}

// If a bucket is renamed without former_id, the old and the new version could each use its full limit.
// So the upgrade must not run both at once: the serving process drains first, and then the main
// process executes the new binary.
func TestProgramDrainsFirstIfLimitsCannotBeShared(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		p.start()
		p.upgrade()
		old := openTransactions(t, port, limit)
		edit(t, p.config, "id: bucket-001", "id: renamed")
		upgraded := make(chan error, 1)
		go func() { upgraded <- p.tryUpgrade(t.Context(), "--keep-clients=false") }()
		p.awaitLog("bucket-001 was renamed without former_id")
		nodetest.Eventually(t, "the node drains", func() bool { return p.status().Status == "draining" })
		finish(t, old...)
		mustSucceed(t, "the upgrade completes", upgraded)
		if pid := p.status().PID; pid != p.cmd.Process.Pid {
			t.Errorf("process %d serves, not the main process", pid)
		}
		finish(t, openTransactions(t, port, limit)...)
		p.stop()
	})
}

// The new version takes over the node's gossip ports and its role as the only witness, and gets
// slots from other nodes during the overlap.
func TestProgramIsUpgradedInAFleet(t *testing.T) {
	t.Parallel()
	p, port := newLongDrainProgram(t, false)
	gossip := fmt.Sprintf("bind_port: %d, peer_port: %d", gossipPort(t), nodetest.Port(t))
	edit(t, p.config, "limits: {", "limits: {witnesses: [node-1], ")
	other, err := configs.Load(configs.Sources{Files: []string{p.config}})
	if err != nil {
		t.Fatal(err)
	}
	edit(t, p.config, "bind_port: 0, peer_port: 0", gossip)
	p.start()
	first, err := configs.Load(configs.Sources{Files: []string{p.config}})
	if err != nil {
		t.Fatal(err)
	}
	other.Proxy.InstanceID, other.Proxy.ListenPort, other.Proxy.HealthCheckPort, other.Limits.Guard = "node-2", 0, 0, false
	other.Admin.Users = nodetest.ConsoleConfig().Admin.Users
	other.Gossip.Join = []string{fmt.Sprint("127.0.0.1:", first.Gossip.BindPort)}
	n := nodetest.Start(t, other)
	nodetest.Eventually(t, "node-2 is ready", func() bool { return n.Status().Unready() == "" })
	ledger := nodetest.Ledger(t, p.redis.Addr(), "test")
	for range 2 {
		finish(t, openTransactions(t, n.TDS(), limit)...)
		old := openTransactions(t, port, 1)
		p.upgrade()
		finish(t, openTransactions(t, port, limit-1)...)
		finish(t, openTransactions(t, n.TDS(), limit-1)...)
		nodetest.Eventually(t, "both processes of node-1 rely on the new witness", func() bool {
			boots := map[string]int{}
			for _, st := range nodetest.SessionsOf(t, ledger, "node-1") {
				boots[st.Pins["node-1"]]++
			}
			return len(boots) == 1 && boots[""] == 0
		})
		console := n.Console(t, configs.RoleAdmin)
		for _, step := range [][2]string{{"PAUSE DATABASE app1 0", "node-1: clients with a running request or an open transaction: 1"}, {"RESUME DATABASE app1", "resumed"}} {
			nodetest.Eventually(t, step[0]+" on node-2 reaches the old version", func() bool {
				rows, err := nodetest.QueryRows(t.Context(), console, step[0])
				return strings.Contains(fmt.Sprint(rows, err), step[1]) && !strings.Contains(fmt.Sprint(rows), "not confirmed")
			})
		}
		finish(t, old...)
		p.awaitEndOfOverlap()
		nodetest.Eventually(t, "node-2 relies on the new witness", func() bool {
			own, others := nodetest.SessionsOf(t, ledger, "node-1"), nodetest.SessionsOf(t, ledger, "node-2")
			for s := range own {
				for _, st := range others {
					return len(own) == 1 && st.Pins["node-1"] == string(s.Process())
				}
			}
			return false
		})
		nodetest.Eventually(t, "both nodes are healthy", func() bool {
			h := []string{p.status().Status, n.Status().Health().Status}
			return slices.Equal(h, []string{"ok", "ok"}) && n.Fleet().Members() == 2
		})
	}
	p.checkPeak(limit)
	p.stop()
}

// gossipPort returns a port that is free for TCP and UDP. nodetest.Port is unsuitable, because it
// keeps the UDP port bound.
func gossipPort(t *testing.T) int {
	t.Helper()
	for range 100 {
		port := nodetest.Port(t) - 5000
		address := fmt.Sprint("127.0.0.1:", port)
		if udp, err := net.ListenPacket("udp", address); err == nil {
			tcp, err := net.Listen("tcp", address)
			if _ = udp.Close(); err == nil {
				tcp.Close()
				return port
			}
		}
	}
	t.Fatal("no free port")
	return 0
}
