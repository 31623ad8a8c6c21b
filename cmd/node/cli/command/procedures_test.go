package command

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/cli/admincmd"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// The tests in this file follow the manual's procedures with the commands that it gives.

const operatorToken = "0123456789abcdef0123"

// operator runs commands on the machine of a node, which has its token in sluice.env.
type operator struct {
	t   *testing.T
	dir string
}

func operatorOf(t *testing.T, n *nodetest.Node) operator {
	t.Helper()
	o := operator{t, t.TempDir()}
	o.write("proxy.yaml", fmt.Sprintf("proxy: {health_check_port: %d}", n.Addr("health").(*net.TCPAddr).Port))
	o.write("buckets.yaml", "buckets: [{id: b1, host: h, max_connections: 5, username: u}]")
	o.write("sluice.env", "SLUICE_BUCKETS_B1_PASSWORD=p\nSLUICE_ADMIN_TOKEN="+operatorToken)
	return o
}

func (o operator) write(name, text string) string {
	o.t.Helper()
	path := filepath.Join(o.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		o.t.Fatal(err)
	}
	return path
}

// try returns all output of a command, and its exit status.
func (o operator) try(args ...string) (string, int) {
	var out strings.Builder
	if err := run(o.t.Context(), append(args, "--dir", o.dir), &out, &out); err != nil {
		reportError(&out, err)
		return out.String(), exitStatus(err)
	}
	return out.String(), 0
}

// expect repeats a read-only command until it has the given exit status and prints each text.
func (o operator) expect(exit int, args []string, texts ...string) (out string) {
	o.t.Helper()
	defer func() {
		if o.t.Failed() {
			o.t.Logf("%q:\n%s", args, out)
		}
	}()
	nodetest.Eventually(o.t, fmt.Sprintf("%q exits with %d and prints %q", args, exit, texts), func() bool {
		var got int
		out, got = o.tryFor(exit, args)
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return false
			}
		}
		return got == exit
	})
	return out
}

// do runs a command once.
func (o operator) do(exit int, args []string, texts ...string) {
	o.t.Helper()
	out, got := o.tryFor(exit, args)
	if got != exit {
		o.t.Errorf("%q exits with %d, want %d:\n%s", args, got, exit, out)
	}
	for _, text := range texts {
		expectText(o.t, fmt.Sprint("the output of ", args), out, text)
	}
}

func inConsole(command string) []string { return []string{"console", command} }

func startOperatedFleet(t *testing.T, limit int) (*nodetest.Fleet, func(node int) *configs.Config) {
	t.Helper()
	f := nodetest.NewFleet(t, limit)
	config := func(node int) *configs.Config {
		c := f.Config(fmt.Sprint("node-", node))
		c.Proxy.Pooling, c.Admin.Token, c.Gossip.Join, c.Limits.Bootstrap = configs.PoolingTransaction, operatorToken, nil, node == 1
		if node > 1 {
			c.Gossip.Join = []string{f.Join}
		}
		return c
	}
	f.Start(config(1))
	f.Start(config(2))
	f.AwaitGrants()
	return f, config
}

// This test follows "Find and kill a blocker" in docs/operations.md.
func TestKillABlockerOnAnotherNode(t *testing.T) {
	t.Parallel()
	f, _ := startOperatedFleet(t, 1)
	o := operatorOf(t, f.Nodes[0])
	o.expect(0, []string{"status"}, "OK", "2 nodes, 1 bucket,", "node-2")

	shop := f.Nodes[0].Conn(t, "app1", "app name", "shop")
	nodetest.One[int](t, shop, "SELECT 1")
	nodetest.One[int](t, f.Nodes[1].Conn(t, "app1", "app name", "reports"), "CREATE TABLE #held (a int) SELECT 1"+nodetest.KeepingPin)
	done := make(chan error, 1)
	go func() { _, err := shop.ExecContext(t.Context(), "SELECT 1"); done <- err }()
	var s admincmd.Snapshot
	nodetest.Eventually(t, "the status shows who waits and who holds", func() bool {
		out, _ := o.try("status", "--json")
		return json.Unmarshal([]byte(out), &s) == nil && len(s.Waiters) == 1 && len(s.Holders) == 1
	})
	if w, h := s.Waiters[0], s.Holders[0]; w.App != "shop" || w.Why == "" || h.Node != "node-2" || h.App != "reports" {
		t.Fatalf("%+v waits for %+v", w, h)
	}
	filter := fmt.Sprintf("WHERE bucket = 'bucket-001' AND spid = %d", s.Holders[0].SPID)
	o.expect(0, inConsole("FLEET SHOW CLIENTS "+filter), "node-2", "reports")
	o.expect(0, []string{"console", "--format", "csv", "--columns", "app,node", "FLEET SHOW CLIENTS", filter}, "app,node\nreports,node-2\n")
	o.do(1, []string{"console", "--columns", "nope", "SHOW VERSION"}, "uptime_s", `no column "nope"`)
	o.do(0, inConsole(fmt.Sprintf("FLEET KILL WHERE node = 'node-2' AND client = %d", s.Holders[0].Client)))
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// This test follows "Reload the configuration" in docs/operations.md, and "Change a limit" in
// docs/fleet.md.
func TestReloadAFleet(t *testing.T) {
	t.Parallel()
	f, config := startOperatedFleet(t, 4)
	o := operatorOf(t, f.Nodes[0])
	edit := func(node int) {
		c := config(node)
		c.Buckets[0].MaxConnections, c.Log.Level, c.Admin.Statements, c.Admin.MetricsToken = 6, "info", 1, "a-new-secret-of-enough-length"
		f.Nodes[node-1].Next = c
	}
	edit(1) // node-2 has no configuration to reload
	o.do(1, []string{"reload", "--fleet"}, "node-1: reloaded\n", "  bucket bucket-001: max_connections 4 -> 6\n", "  log.level debug -> info\n",
		"  admin.metrics_token \"\" -> ********\n", "  not applied until you run sluice upgrade --keep-clients: admin.statements\n", "node-2: failed\n  RELOAD failed", "not all nodes confirmed")
	edit(2)
	o.do(0, []string{"reload", "--fleet"}, "node-2: reloaded\n", "max_connections 4 -> 6")
	f.Nodes[0].Next = config(1)
	f.Nodes[0].Next.Admin.Token = "another-token-of-enough-length"
	o.do(0, []string{"reload"}, "admin.token changed", "--fleet")
	o.do(1, []string{"status"}, "sluice.env; if it has changed")
	token := o.write("token", "another-token-of-enough-length\n")
	o.expect(2, []string{"status", "--token-file", token}, "node-2: no status: its admin.token differs")
	o.expect(1, []string{"console", "--token-file", token, "FLEET SHOW HEALTH"}, "node-1", "the result is incomplete")
}

// This test follows "Move a tenant" in docs/moves.md.
func TestMoveATenant(t *testing.T) {
	t.Parallel()
	from, to := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
	config := func(bucket string) *configs.Config {
		c := nodetest.ConsoleConfig(nodetest.Bucket("b1", from, 2), nodetest.Bucket("b2", to, 2))
		c.Proxy.Pooling, c.Admin.Token, c.Routes = configs.PoolingTransaction, operatorToken, []configs.Route{{Database: "app1", Bucket: bucket}}
		return c
	}
	n := nodetest.Start(t, config("b1"))
	o := operatorOf(t, n)
	client := n.Conn(t, "app1")
	nodetest.One[int](t, client, "SELECT 1")
	o.do(0, inConsole("PAUSE DATABASE app1 60"))
	o.expect(2, []string{"status"}, "database app1 is paused")
	n.Next = config("b2")
	o.do(0, []string{"reload", "--fleet"}, "routes changed")
	o.do(0, inConsole("RESUME DATABASE app1 TO b2"))
	o.expect(0, []string{"status"}, "OK")
	nodetest.One[int](t, client, "CREATE TABLE moved (a int) SELECT 1")
	nodetest.One[int](t, nodetest.Conn(t, nodetest.DSN(to.Addr(), "app1")), "SELECT COUNT(*) FROM moved")

	stats := []string{"--user", configs.RoleStats, "--password-file", o.write("password", nodetest.Password)}
	o.do(0, append([]string{"status"}, stats...))
	o.do(1, append([]string{"reload"}, stats...), "role")
	o.do(0, []string{"reload"}, "no changes")
}

func TestAllCommandsReadTheInstallation(t *testing.T) {
	t.Parallel()
	c := nodetest.Config(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
	c.Admin.Token = operatorToken
	n := nodetest.Start(t, c)
	o := operatorOf(t, n)
	var out strings.Builder
	if err := run(t.Context(), []string{"check", "--verbose", "--buckets", filepath.Join(o.dir, "buckets.yaml")}, &out, io.Discard); err != nil {
		t.Error(err)
	}
	expectText(t, "the output of check", out.String(), "SLUICE_BUCKETS_B1_PASSWORD in "+filepath.Join(o.dir, "sluice.env"))
	o.expect(0, []string{"check"}, "configuration is valid: 1 bucket")
	o.write("buckets.yaml", "buckets: [{id: b1, max_connections: many}]") // an invalid file, as in the middle of an edit
	o.expect(0, []string{"health", "--ready"}, "ok")
	o.do(0, []string{"report"})
	o.do(1, []string{"upgrade"}, "upgrade failed") // authorized, but this node has no binary to upgrade to
}

// This test follows steps 6 and 7 of "Set up a fleet" in docs/fleet.md.
func TestFirstStartOfAFleet(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 2)
	f.Hold = 5 * time.Minute
	first := nodetest.Start(t, f.Config("node-1")) // limits.bootstrap is not set, so the node waits before it serves
	f.Join = first.Fleet().Addr()
	nodetest.Start(t, f.Config("node-2"))
	o := operatorOf(t, first)
	o.write("sluice.env", "")
	o.expect(2, []string{"status"}, "2 nodes", "all nodes: not part of the fleet: the ledger is recovering")
	o.expect(0, inConsole("SHOW NODES"), "node-1", "node-2")
	if log := first.Log.String(); strings.Contains(log, "msg=serving") || !strings.Contains(log, "not ready for clients yet") {
		t.Errorf("a node that is not ready logged:\n%s", log)
	}

	f = nodetest.NewFleet(t, 2)
	n := f.Start(f.Config("node-1"))
	nodetest.Eventually(t, "a ready node logs serving", func() bool { return strings.Contains(n.Log.String(), "msg=serving tds=") })
}

// This test follows step 4 of "Set up a fleet" in docs/fleet.md.
func TestFleetSettingsAppendToTheFilesOfInit(t *testing.T) {
	t.Parallel()
	o := operator{t, t.TempDir()}
	o.do(0, []string{"init", "--admin-token", "sql1"})
	buckets := filepath.Join(o.dir, "buckets.yaml")
	created, err := os.ReadFile(buckets)
	if err != nil {
		t.Fatal(err)
	}
	manual, err := os.ReadFile("../../../../docs/fleet.md")
	if err != nil {
		t.Fatal(err)
	}
	_, block, _ := strings.Cut(string(manual), "```yaml")
	block, _, _ = strings.Cut(block, "```")
	key := o.write("gossip.key", strings.Repeat("k", 43)+"=\n")
	o.write("buckets.yaml", string(created)+strings.NewReplacer("\n   ", "\n", "/etc/sluice/gossip.key", key).Replace(block))
	expectText(t, "the output of check", output(t, "check", "--config", filepath.Join(o.dir, "proxy.yaml"), "--buckets", buckets), "redis.addr: redis.internal:6379")
}
