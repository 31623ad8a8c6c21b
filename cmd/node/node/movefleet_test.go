package node_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// writer inserts rows on one connection, so that it fails if it has to reconnect.
func writer(t *testing.T, c *sql.Conn, inTransaction bool, acknowledged *atomic.Int64) (stop func()) {
	t.Helper()
	write := func(ctx context.Context) error {
		if !inTransaction {
			_, err := c.ExecContext(ctx, "INSERT orders VALUES (@p1)", 1)
			return err
		}
		tx, err := c.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "INSERT orders VALUES (2)"); err != nil {
			return errors.Join(err, tx.Rollback())
		}
		return tx.Commit()
	}
	var stopped atomic.Bool
	var done sync.WaitGroup
	done.Go(func() {
		for !stopped.Load() {
			if err := write(context.Background()); err != nil {
				t.Error(err)
				return
			}
			acknowledged.Add(1)
			testwait.Pause(context.Background(), 25*time.Millisecond) // the tenant's think time
		}
	})
	return func() { stopped.Store(true); done.Wait() }
}

// commandTimeouts are the texts by which a console error reports a timeout. All such errors have one number.
var commandTimeouts = []string{
	fleet.ErrNoAnswer.Error(),        // another node
	context.DeadlineExceeded.Error(), // Redis
	os.ErrDeadlineExceeded.Error(),   // a socket of either
}

// retryCommand repeats a command that times out, because on a busy machine Redis or a node may answer too late.
// Any other error fails the test.
func retryCommand(t *testing.T, console *sql.Conn, command string) (rows []map[string]string) {
	t.Helper()
	nodetest.Eventually(t, command+" succeeds", func() bool {
		var err error
		if rows, err = nodetest.QueryRows(t.Context(), console, command); err == nil {
			return true
		}
		if !slices.ContainsFunc(commandTimeouts, func(text string) bool { return strings.Contains(err.Error(), text) }) {
			t.Fatalf("%s: %v", command, err)
		}
		t.Logf("%s: %v", command, err)
		return false
	})
	return rows
}

func TestTenantsMoveUnderWriteLoad(t *testing.T) {
	t.Parallel()
	tenants := []string{"app1", "app2"}
	f := nodetest.NewFleet(t, 12)
	f.Key = "MDEyMzQ1Njc4OWFiY2RlZg=="
	from, to := nodetest.Server(t, sandbox.Options{Databases: tenants}), nodetest.Server(t, sandbox.Options{Databases: tenants})
	direct := func(s *sandbox.Server, database string) *sql.DB {
		db := nodetest.Open(t, nodetest.DSN(s.Addr(), database))
		db.SetMaxIdleConns(0)
		return db
	}
	count := func(s *sandbox.Server, database string) int64 {
		return nodetest.One[int64](t, direct(s, database), "SELECT COUNT(*) FROM orders")
	}
	config := func(node string, moved int) *configs.Config {
		c := f.Config(node)
		c.Log.Level, c.Proxy.Pooling, c.Admin.Users = "info", configs.PoolingTransaction, nodetest.ConsoleConfig().Admin.Users
		c.Buckets = []configs.Bucket{nodetest.Bucket("old", from, f.Limit, tenants[moved:]...), nodetest.Bucket("new", to, f.Limit, tenants[:moved]...)}
		return c
	}
	f.Start(config("node-1", 0))
	f.Start(config("node-2", 0))
	f.AwaitGrants()

	acknowledged := make([]atomic.Int64, len(tenants))
	var stops []func()
	stop := func() {
		for _, s := range stops {
			s()
		}
	}
	defer stop()
	for i, tenant := range tenants {
		for _, s := range []*sandbox.Server{from, to} {
			if _, err := direct(s, tenant).ExecContext(t.Context(), "CREATE TABLE orders (n int)"); err != nil {
				t.Fatal(err)
			}
		}
		for k, n := range f.Nodes {
			stops = append(stops, writer(t, n.Conn(t, tenant), k == i, &acknowledged[i]))
		}
	}
	progress := func(i int) {
		before := acknowledged[i].Load()
		nodetest.Eventually(t, "the tenant writes", func() bool { return acknowledged[i].Load() > before+4 })
	}

	console, atPause := f.Nodes[0].Console(t, configs.RoleOperator), make([]int64, len(tenants))
	for i, tenant := range tenants {
		progress(i)
		if got := retryCommand(t, console, "PAUSE DATABASE "+tenant); len(got) != len(f.Nodes) || got[0]["bucket"] != "old" {
			t.Fatalf("PAUSE: %v", got)
		}
		atPause[i] = count(from, tenant)
		progress(1 - i)
		running, lateWrite := slices.Clone(f.Nodes), make(chan error, 1)
		if i == 0 {
			late := f.Start(config("node-3", 0))
			f.AwaitGrants()
			nodetest.Eventually(t, "the new node is ready", func() bool { return late.Status().Unready() == "" })
			db := late.Open(t, tenant)
			go func() {
				_, err := db.ExecContext(context.Background(), "INSERT orders VALUES (3)")
				lateWrite <- err
			}()
			lateConsole := late.Console(t, configs.RoleStats)
			nodetest.Eventually(t, "the new node holds its client", func() bool {
				got := nodetest.Rows(t, lateConsole, "SHOW PAUSES")
				return len(got) == 1 && got[0]["waiting"] == "1" && got[0]["paused_by"] == "operator on node-1"
			})
		}
		for _, n := range running {
			n.ReloadWith(t, config(n.Config.Proxy.InstanceID, i+1))
		}
		if i == 0 {
			nodetest.Eventually(t, "RESUME names the stale node", func() bool {
				_, err := nodetest.QueryRows(t.Context(), console, "RESUME DATABASE "+tenant)
				if err == nil {
					t.Error("RESUME succeeded with a stale node")
				}
				return err == nil || strings.Contains(err.Error(), "bucket old on node-3")
			})
			f.Nodes[2].ReloadWith(t, config("node-3", 1))
		} else {
			nodetest.Eventually(t, "the old server has no connection", func() bool { return from.Sessions() == 0 })
		}
		retryCommand(t, f.Nodes[1].Console(t, configs.RoleOperator), "RESUME DATABASE "+tenant)
		if i == 0 {
			if err := <-lateWrite; err != nil {
				t.Fatal(err)
			}
			acknowledged[i].Add(1)
		}
		progress(i)
	}
	stop()
	for i, tenant := range tenants {
		if old, moved := count(from, tenant), count(to, tenant); old != atPause[i] || old+moved != acknowledged[i].Load() {
			t.Errorf("%s: %d rows at the pause, %d and %d at the end, %d acknowledged", tenant, atPause[i], old, moved, acknowledged[i].Load())
		}
	}
}

func TestPauseCommandsOnASingleNode(t *testing.T) {
	t.Parallel()
	c := nodetest.ConsoleConfig(nodetest.Bucket("database", nodetest.Server(t, sandbox.Options{}), 5, "app1"))
	c.Limits.StateDir = t.TempDir()
	n := nodetest.Start(t, c)
	console, client := n.Console(t, configs.RoleOperator), n.Conn(t, "app1")
	if _, err := client.ExecContext(t.Context(), beginOnServer); err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]string{
		{"PAUSE database 0", "bucket:database"},
		{"RESUME database", "bucket:database"},
		{"PAUSE DATABASE app1 0", "node-1: clients with a running request or an open transaction: 1"},
		{"PAUSE USER", "expected PAUSE DATABASE name"},
		{"PAUSE DATABASE app1 WHERE user = 'x'", "is not a number of seconds|expected PAUSE"},
		{"PAUSE WHERE user = 'x' AND app = 'y'", "expected PAUSE DATABASE name"},
		{"FLEET PAUSE 5 WHERE app = 'Microsoft Excel'", "no request is running"},
		{"RESUME APPLICATION 'microsoft excel'", "result:resumed"},
		{"RESUME USER nobody", "is not paused"},
	} {
		rows, err := nodetest.QueryRows(t.Context(), console, step[0])
		if got := fmt.Sprint(rows, err); !regexp.MustCompile(step[1]).MatchString(got) {
			t.Errorf("%s: %s", step[0], got)
		}
	}
	if _, err := nodetest.QueryRows(t.Context(), n.Console(t, configs.RoleStats), "RESUME DATABASE app1"); nodetest.SQLError(err) != int32(refusal.NotAllowed) {
		t.Errorf("RESUME without the role: %v", err)
	}
	n.End(n.Close)

	n = nodetest.Start(t, c)
	_, health := n.Health(t)
	if pauses, _ := n.Metric(t, "proxy_pauses"); pauses != 1 || len(health.Pauses) != 1 || health.Pauses[0].Name != "app1" {
		t.Errorf("after a restart: %v pauses, %+v", pauses, health.Pauses)
	}
}

func TestNodesThatDifferAreReported(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 4)
	from, to := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
	config := func(node string, s *sandbox.Server) *configs.Config {
		c := f.Config(node)
		c.Admin.Users, c.Buckets = nodetest.ConsoleConfig().Admin.Users, []configs.Bucket{nodetest.Bucket("b1", s, f.Limit)}
		return c
	}
	a, b := f.Start(config("node-1", from)), f.Start(config("node-2", from))
	f.AwaitGrants()
	console := a.Console(t, configs.RoleAdmin)
	const want = "nodes differ in host or port of bucket b1: node-1 vs. node-2"
	a.Next, b.Next = config("node-1", to), config("node-2", from)
	for _, command := range []string{"FLEET RELOAD", "FLEET RESUME b1", "RESUME"} {
		nodetest.Eventually(t, command+" fails", func() bool {
			retryCommand(t, console, "FLEET PAUSE b1")
			_, err := nodetest.QueryRows(t.Context(), console, command)
			return err != nil && strings.Contains(err.Error(), want)
		})
	}
	retryCommand(t, console, "RESUME b1 FORCE")
	if !testing.Short() { // this part waits for agreement.Grace
		b.AwaitProblem(t, want)
		if v, _ := b.Metric(t, `proxy_routing_differs{setting="host or port of bucket b1",nodes="node-1 vs. node-2"}`); v != 1 {
			t.Error("the metric does not name the difference")
		}
	}
	b.Next = config("node-2", to)
	retryCommand(t, console, "FLEET RELOAD")
	retryCommand(t, console, "FLEET RESUME b1")
	nodetest.Eventually(t, "the report ends", func() bool { return len(b.Status().Agreement.PersistentDifferences()) == 0 })
}
