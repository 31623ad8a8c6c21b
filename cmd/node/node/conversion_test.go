package node_test

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// reloadWarnings reloads a node, and returns the warnings as one text.
func reloadWarnings(t *testing.T, n *nodetest.Node, c *configs.Config) string {
	t.Helper()
	n.Next = c
	r, err := n.ReloadAndDescribe(0)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(r.Warnings, "\n")
}

// poolingDiagnoses returns the names of the diagnoses in SHOW POOLING.
func poolingDiagnoses(t *testing.T, console *sql.Conn) (names []string) {
	t.Helper()
	for _, row := range nodetest.Rows(t, console, "SHOW POOLING") {
		names = append(names, row["diagnosis"])
	}
	return names
}

func TestClientsAreConvertedOnlyIfThoseOfAllNodesFit(t *testing.T) {
	t.Parallel()
	const perNode, tight, enough = 3, 7, 8
	f := nodetest.NewFleet(t, tight)
	config := func(name string, mode configs.PoolingMode, limit int) *configs.Config {
		c := f.Config(name)
		c.Admin = nodetest.ConsoleConfig().Admin
		c.Pool.Procedures = configs.ProceduresTrust // a late lookup would add pins
		c.Buckets[0].Pooling, c.Buckets[0].MaxConnections = mode, limit
		return c
	}
	for _, name := range nodetest.Names(2) {
		f.Start(config(name, configs.PoolingTransaction, tight))
	}
	f.AwaitGrants()
	var clients []*sql.Conn
	for _, n := range f.Nodes {
		for range perNode {
			clients = append(clients, n.Conn(t, "app1"))
		}
	}
	first, second := f.Nodes[0], f.Nodes[1]
	console := first.Console(t, configs.RoleStats)
	converted := func() int {
		for _, c := range clients {
			nodetest.One[int](t, c, "SELECT 1")
		}
		return len(nodetest.Rows(t, console, "FLEET SHOW PINS"))
	}

	if w := reloadWarnings(t, first, config("node-1", configs.PoolingSession, tight)); !strings.Contains(w, "not converted") {
		t.Errorf("before the other node has reloaded, the warnings are %q", w)
	}
	nodetest.Eventually(t, "the reload names the limit that is needed", func() bool {
		return strings.Contains(reloadWarnings(t, second, config("node-2", configs.PoolingSession, tight)), "6 connected clients keep their earlier pooling settings, because converting them needs a max_connections of 8 instead of 7")
	})
	if n, found := converted(), poolingDiagnoses(t, console); n != 0 || !slices.Contains(found, "unconverted") {
		t.Errorf("%d clients are converted although they do not fit, and the diagnoses are %q", n, found)
	}

	var reloads sync.WaitGroup
	for _, n := range f.Nodes {
		n.Next = config(n.Config.Proxy.InstanceID, configs.PoolingSession, enough)
		reloads.Go(func() {
			if err := n.Reload(); err != nil {
				t.Error(err)
			}
		})
	}
	reloads.Wait()
	nodetest.Eventually(t, "all clients are converted", func() bool { return converted() == len(clients) })
	nodetest.Eventually(t, "the advice has ended", func() bool { return !slices.Contains(poolingDiagnoses(t, console), "unconverted") })
	nodetest.Eventually(t, "the bucket shows its clients and mode", func() bool {
		row := nodetest.Rows(t, console, "SHOW BUCKETS")[0]
		return row["clients"] == "3" && row["pooling"] == "session"
	})
	f.CheckPeak(enough)
}

func TestLimitLoweredBelowWhatClientsHold(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	config := func(limit int) *configs.Config {
		c := procedureConfig(s, configs.PoolingTransaction, limit)
		c.Proxy.QueueTimeout = testwait.Timeout
		c.Pool.Procedures = configs.ProceduresTrust // a late lookup would add pins
		return c
	}
	n := nodetest.Start(t, config(8))
	console, waiter := n.Console(t, configs.RoleStats), n.Conn(t, "app1")
	for range 3 {
		mustExec(t, n.Conn(t, "app1", "workstation id", "till-7"), "CREATE TABLE #t (a int)"+nodetest.KeepingPin)
	}
	if !slices.ContainsFunc(nodetest.Rows(t, console, "SHOW BACKENDS"), func(row map[string]string) bool { return row["host"] == "till-7" }) {
		t.Error("SHOW BACKENDS lacks the host name")
	}
	if w := reloadWarnings(t, n, config(4)); w != "" {
		t.Errorf("a sufficient limit caused the warning %q", w)
	}
	if w := reloadWarnings(t, n, config(2)); !strings.Contains(w, "hold 3 connections, but max_connections is now 2") || !strings.Contains(w, "Restore max_connections") {
		t.Errorf("the warnings are %q", w)
	}
	nodetest.Eventually(t, "no slot is free", func() bool { return n.Gauges().Slots.Load() <= 3 })
	nodetest.Eventually(t, "no connection is idle", func() bool { return s.Sessions() == 3 })
	served := make(chan error, 1)
	go func() {
		_, err := waiter.ExecContext(context.WithoutCancel(t.Context()), "SELECT 1")
		served <- err
	}()
	nodetest.Eventually(t, "the request waits", func() bool { return n.Gauges().Waiting.Load() > 0 })
	if found := slices.DeleteFunc(poolingDiagnoses(t, console), func(name string) bool { return name == "" || name == "pinned" }); !slices.Equal(found, []string{"limit_lowered"}) {
		t.Errorf("the diagnoses are %q", found)
	}
	if w := reloadWarnings(t, n, config(8)); w != "" || slices.Contains(poolingDiagnoses(t, console), "limit_lowered") {
		t.Errorf("the finding outlasts the restored limit; the warnings are %q", w)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// This test follows "Observe a sample" in docs/pooling.md. The sample connects by another name of the node.
func TestObserveASampleThroughAnAlias(t *testing.T) {
	t.Parallel()
	c := procedureConfig(nodetest.Server(t, sandbox.Options{}), configs.PoolingSession, 4)
	n := nodetest.Start(t, c)
	next := *c
	next.CombineRoutes = new(true)
	next.Routes = []configs.Route{{ServerName: "sql1-trial.example.internal", Bucket: "bucket-001", Pooling: configs.PoolingObserve}}
	n.ReloadWith(t, &next)
	for app, alias := range map[string]string{"sample": "sql1-trial.example.internal", "other": "sql1.example.internal"} {
		r := &trial{node: n, observedClient: observedClient{n.Dial(t), t}}
		r.login.UserName, r.login.Password = nodetest.User, nodetest.Password
		r.login.Database, r.login.AppName, r.login.ServerName = "app1", app, alias
		if err := r.connect(r.Client); err != nil {
			t.Fatal(err)
		}
		r.mustQuery(r.Client, "SELECT 1")
	}
	observed := func(app string) bool {
		_, counted := n.Metric(t, `proxy_observed_requests_total{bucket_id="bucket-001",app="`+app+`"}`)
		return counted
	}
	nodetest.Eventually(t, "the sample is observed", func() bool { return observed("sample") })
	if observed("other") {
		t.Error("a program outside the sample is observed")
	}
}
