package node_test

import (
	"database/sql"
	"slices"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/sandbox"
)

// applyReportSettings adds the settings that a report recommends to the configuration of a node with one bucket,
// and reloads.
func applyReportSettings(t *testing.T, n *nodetest.Node, r report.Report) {
	t.Helper()
	var keys struct {
		Buckets []struct {
			Pooling       configs.PoolingMode
			Limit         int  `yaml:"max_connections"`
			Reserve       *int `yaml:"reserve_connections"`
			IgnoresErrors bool `yaml:"ignores_errors"`
		}
	}
	if err := yaml.Unmarshal([]byte(r.Configuration), &keys); err != nil || len(keys.Buckets) != 1 {
		t.Fatalf("%v:\n%s", err, r.Text())
	}
	next := *n.Config
	if n.Next != nil {
		next = *n.Next
	}
	next.Buckets = slices.Clone(next.Buckets)
	if mode := keys.Buckets[0].Pooling; mode != "" {
		next.Buckets[0].Pooling = mode
	}
	if limit := keys.Buckets[0].Limit; limit != 0 {
		next.Buckets[0].MaxConnections = limit
	}
	if reserve := keys.Buckets[0].Reserve; reserve != nil {
		next.Buckets[0].ReserveConnections = reserve
	}
	if keys.Buckets[0].IgnoresErrors {
		next.Buckets[0].IgnoresErrors = true
	}
	n.ReloadWith(t, &next)
}

// No step of the report locks a client out, and the final limit covers the measured use.
func TestReportStepsCanBeFollowed(t *testing.T) {
	t.Parallel()
	n, _ := observingNode(t, func(*configs.Config) {})
	const clients, transactions = 12, 3
	work := func() (all []*sql.DB) {
		for range clients {
			db := n.Open(t, "app1")
			for range 10 {
				nodetest.One[int](t, db, "SELECT 1")
			}
			all = append(all, db)
		}
		return all
	}
	observed := work()
	applyReportSettings(t, n, fetchReport(t, n, ""))

	work()
	if r := fetchReport(t, n, ""); r.Buckets[0].Status != report.Switching || r.Configuration != "" {
		t.Fatalf("while clients have session pooling:\n%s", r.Text())
	}
	for _, db := range observed {
		nodetest.MustClose(t, db)
	}
	nodetest.Eventually(t, "the measurement begins", func() bool { return fetchReport(t, n, "").Buckets[0].Status == report.TooLittleData })
	nodetest.Eventually(t, "the old clients have released their connections", func() bool { return n.InUse() == 0 })
	resetReport(t, n)

	for range transactions {
		nodetest.BeginHolding(t, n.Conn(t, "app1"))
	}
	work()
	var r report.Report
	nodetest.Eventually(t, "use and pool keys are measured", func() bool {
		r = fetchReport(t, n, "")
		return r.Buckets[0].Status == report.Measured && r.Buckets[0].Measured.Keys > 0
	})
	if b := r.Buckets[0]; b.Measured.Peak < transactions || b.RecommendedConnections <= b.Measured.Peak {
		t.Fatal(r.Text())
	}
	applyReportSettings(t, n, r)
	work()
}

// With a database per tenant, a limit near the peak would cost a server login for most requests.
func TestMeasuredLimitAllowsForDatabases(t *testing.T) {
	t.Parallel()
	databases := []string{"t1", "t2", "t3", "t4", "t5", "t6"}
	c := nodetest.Config(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{Databases: databases}), 100, databases...))
	c.Proxy.Pooling, c.Pool.Procedures = configs.PoolingTransaction, configs.ProceduresTrust
	n := nodetest.Start(t, c)
	resetReport(t, n)
	for _, database := range databases {
		conn := n.Conn(t, database)
		for range 20 {
			mustRun(t, conn, "SELECT 1")
		}
	}
	nodetest.Eventually(t, "the limit has a connection for each database", func() bool {
		r := fetchReport(t, n, "")
		b := r.Buckets[0]
		return b.Measured.Keys == len(databases) && b.Measured.SharedKeys == 1 && b.RecommendedConnections > len(databases) && b.RecommendedConnections < 100
	})
}

func TestReportCountsOwnRoundTrips(t *testing.T) {
	t.Parallel()
	n, _ := observingNode(t, func(c *configs.Config) { c.Pool.IdentityHold = time.Millisecond })
	mustRun(t, n.Conn(t, "app1"), "CREATE TABLE t (a int)")
	for name, tc := range map[string]struct {
		batches []string
		want    readiness.Overhead
	}{
		"query":       {[]string{"SELECT 1", "SELECT 2"}, readiness.Overhead{Checkouts: 2}},
		"options":     {[]string{"SET LOCK_TIMEOUT 5", "SELECT 1"}, readiness.Overhead{Checkouts: 2, Setups: 1}},
		"insert":      {[]string{"INSERT t VALUES (1)"}, readiness.Overhead{Checkouts: 1, Queries: 1}},
		"context":     {[]string{"DECLARE @v int = 1 + 1 EXEC sp_set_session_context 'k', @v"}, readiness.Overhead{Checkouts: 1, Queries: 1}},
		"transaction": {[]string{"BEGIN TRAN SELECT 1", "SELECT 2", "COMMIT"}, readiness.Overhead{Checkouts: 1}},
		"pinned":      {[]string{"CREATE TABLE #t (a int CHECK (a > 0))", "SELECT 1"}, readiness.Overhead{Checkouts: 1}},
	} {
		c := n.Conn(t, "app1")
		resetReport(t, n)
		mustExec(t, c, tc.batches...)
		nodetest.Eventually(t, "the round trips of "+name+" are counted", func() bool {
			o := fetchReport(t, n, "").Buckets[0].Overhead
			return o.RoundTrip > 0 && readiness.Overhead{Checkouts: o.Checkouts, Setups: o.Setups, Queries: o.Queries} == tc.want
		})
	}
}
