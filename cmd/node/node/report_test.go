package node_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/sandbox"
)

func fetchReport(t *testing.T, n *nodetest.Node, query string) report.Report {
	t.Helper()
	code, body := n.Get(t, "health", "/debug/report"+query)
	var r report.Report
	if err := json.Unmarshal([]byte(body), &r); err != nil || code != http.StatusOK {
		t.Fatalf("status %d, %v: %s", code, err, body)
	}
	return r
}

func mustRun(t *testing.T, c *sql.Conn, text string, args ...any) {
	t.Helper()
	if _, err := c.ExecContext(context.Background(), text, args...); err != nil {
		t.Errorf("%s: %v", text, err)
	}
}

// findingsOf returns an application's findings in the first bucket, as "reason: cause".
func findingsOf(r report.Report, app string) (all []string) {
	for _, a := range r.Buckets[0].Apps {
		for _, f := range a.Findings {
			if a.Name != app {
				break
			}
			text := f.Reason + ":"
			for _, e := range f.Examples {
				text += " " + e.Object + "|" + e.Statement
			}
			all = append(all, text)
		}
	}
	return all
}

func observingNode(t *testing.T, change func(*configs.Config)) (*nodetest.Node, *sandbox.Server) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 40, "app1"))
	c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingObserve, 0
	change(c)
	return nodetest.Start(t, c), s
}

// The report and transaction pooling agree on which idle clients keep a connection.
func TestReportAgreesWithTransactionPooling(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		app     string
		batches []string
		held    bool
		finding string
	}{
		{"query", []string{"SELECT 'hunter2'", "SET LOCK_TIMEOUT 500"}, false, ""},
		{"table", []string{"CREATE TABLE #t (a int) INSERT #t VALUES (471147114)"}, false, "saved_tables: #t|CREATE TABLE #t (a int) INSERT #t VALUES (?)"},
		{"table with a check", []string{"CREATE TABLE #t (a int CHECK (a > 0))"}, true, "temp_table: #t is not saved: a table has a check"},
		{"object ID", []string{"CREATE TABLE #t (a int) SELECT OBJECT_ID('tempdb..#t')"}, true, "temp_table: #t is not saved: the client may have fetched"},
		{"dropped", []string{"CREATE TABLE #t (a int)", "IF OBJECT_ID('tempdb..#t') IS NOT NULL DROP TABLE #t"}, false, "saved_tables: #t"},
		{"inside", []string{"BEGIN TRAN", "CREATE TABLE #t (a int)", "DROP TABLE #t", "COMMIT"}, false, ""},
		{"rolled back", []string{"BEGIN TRAN", "CREATE TABLE #t (a int)", "ROLLBACK"}, false, ""},
		{"open", []string{"BEGIN TRAN SELECT 1"}, true, "idle_in_transaction: a SQL statement began it"},
		{"context", []string{"DECLARE @v int = 1 + 1 EXEC sp_set_session_context 'tenant', @v"}, false, ""},
		{"procedure", []string{"EXEC dbo.quiet"}, false, ""},
		{"lock", []string{"EXEC dbo.take"}, true, "app_lock: |EXEC"},
		{"unlocked", []string{"EXEC dbo.take", "EXEC dbo.give"}, false, "app_lock: |EXEC dbo.take"},
		{"encrypted", []string{"EXEC dbo.hidden"}, true, "unseen_code: dbo.hidden: is encrypted or hidden|EXEC"},
		{"host", []string{"EXEC dbo.whoami"}, false, "host_name: |EXEC"},
		{"stores spid", []string{"INSERT audit (spid) VALUES (@@SPID)"}, true, "spid: |INSERT audit"},
		{"shows spid", []string{"SELECT '@@SPID'", "SELECT @@spid"}, false, "spid_returned: |SELECT @@spid"},
		{"row count", []string{"SELECT 1", "SELECT @@ROWCOUNT"}, false, "earlier_batch: |SELECT @@ROWCOUNT"},
	} {
		t.Run(tc.app, nodetest.Virtual(func(t *testing.T) {
			observing, pooling := startObservingAndPooling(t)
			for _, n := range []*nodetest.Node{observing, pooling} {
				conn := n.Conn(t, "app1", "app name", tc.app)
				for _, text := range tc.batches {
					mustRun(t, conn, text)
				}
			}
			if tc.app == "table" { // in a pool with room, its table is saved after a minute
				testwait.Pause(t.Context(), time.Minute)
			}
			nodetest.Eventually(t, "transaction pooling holds the expected connections", func() bool { return (pooling.InUse() == 1) == tc.held })
			nodetest.Eventually(t, "the finding is "+tc.finding, func() bool {
				found := findingsOf(fetchReport(t, observing, ""), tc.app)
				if tc.app == "encrypted" { // unreadable code also needs the client's host name
					return len(found) == 2 && strings.HasPrefix(min(found[0], found[1]), "host_name: ") && strings.HasPrefix(max(found[0], found[1]), tc.finding)
				}
				return tc.finding == "" && len(found) == 0 || len(found) == 1 && tc.finding != "" && strings.HasPrefix(found[0], tc.finding)
			})
			if _, text := observing.Get(t, "health", "/debug/report"); strings.Contains(text, "hunter2") || strings.Contains(text, "471147114") {
				t.Errorf("the report shows a literal:\n%s", text)
			}
			// After a reset of the report, the peak is the number of connections that clients hold now.
			nodetest.Eventually(t, "the report has the same need", func() bool {
				b := resetReport(t, observing).Buckets[0]
				return b.Connections == 1 && (b.Needed == 1) == tc.held && b.NeededAtMost == b.Needed
			})
		}))
	}
}

// startObservingAndPooling starts a node of each mode for one server. At the end of the test, their clients must leave
// nothing behind.
func startObservingAndPooling(t *testing.T) (observing, pooling *nodetest.Node) {
	observing, s := observingNode(t, func(c *configs.Config) {
		c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, nodetest.Password
	})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 40, "app1"))
	c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingTransaction, 0
	pooling = nodetest.Start(t, c)
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	for _, text := range []string{
		"CREATE TABLE audit (spid int, host nvarchar(128))",
		"CREATE PROCEDURE dbo.quiet AS CREATE TABLE #inner (a int)",
		"CREATE PROCEDURE dbo.take AS EXEC sp_getapplock @Resource = 'hunter2', @LockMode = 'Shared', @LockOwner = 'Session'",
		"CREATE PROCEDURE dbo.give AS EXEC sp_releaseapplock @Resource = 'hunter2', @LockOwner = 'Session'",
		"CREATE PROCEDURE dbo.hidden WITH ENCRYPTION AS SET NOCOUNT ON",
		"CREATE PROCEDURE dbo.whoami AS SELECT HOST_NAME()",
	} {
		mustRun(t, direct, text)
	}
	t.Cleanup(func() {
		nodetest.Eventually(t, "the clients have left", func() bool { return observing.Clients()+pooling.Clients()+pooling.InUse() == 0 })
	})
	return observing, pooling
}

func resetReport(t *testing.T, n *nodetest.Node) (r report.Report) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, fmt.Sprintf("http://%s/debug/report", n.Addr("health")), nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Host = "localhost" // the page needs a loopback name, and an address in memory is not one
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: testnet.DialHook(t)}}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&r); err != nil {
		t.Fatal(err)
	}
	return r
}

// Without a login for the bucket, procedures are not analyzed and the connection estimate is a range.
func TestReportOfUnreadProcedures(t *testing.T) {
	t.Parallel()
	n, s := observingNode(t, func(*configs.Config) {})
	mustRun(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), "CREATE PROCEDURE dbo.quiet @n int AS SET NOCOUNT ON")
	for range 3 {
		mustRun(t, n.Conn(t, "app1", "app name", "shop"), "dbo.quiet", sql.Named("n", 1))
	}
	r := fetchReport(t, n, "")
	if b := r.Buckets[0]; b.Needed != 1 || b.NeededAtMost != 3 || b.PinnedClients != 0 || b.Status != report.TooLittleData {
		t.Errorf("%+v", b)
	}
	if found := findingsOf(r, "shop"); !slices.Equal(found, []string{readiness.ReasonUnread + ": dbo.quiet|"}) {
		t.Errorf("the findings are %q", found)
	}
}

// A client keeps its connection for pool.identity_hold after an INSERT, and then releases it.
func TestReportIncludesTheIdentityHold(t *testing.T) {
	t.Parallel()
	for hold, want := range map[time.Duration]int{time.Hour: 3, time.Millisecond: 0} {
		n, _ := observingNode(t, func(c *configs.Config) { c.Pool.IdentityHold = hold })
		mustRun(t, n.Conn(t, "app1"), "CREATE TABLE t (a int)")
		for range 3 {
			mustRun(t, n.Conn(t, "app1"), "INSERT t VALUES (@p1)", 1)
		}
		nodetest.Eventually(t, fmt.Sprint(want, " connections are needed"), func() bool { return resetReport(t, n).Buckets[0].Needed == want })
	}
}

func TestReportNeedsObserveModeAndAccess(t *testing.T) {
	t.Parallel()
	n, _ := observingNode(t, func(c *configs.Config) {
		c.Proxy.Pooling, c.Admin.Token = configs.PoolingSession, "0123456789abcdef0123"
	})
	const token = "?token=0123456789abcdef0123"
	mustRun(t, n.Conn(t, "app1"), "SELECT 1")
	for query, want := range map[string]int{"": http.StatusForbidden, token + "&bucket=nope": http.StatusBadRequest, token + "&format=xml": http.StatusBadRequest} {
		if code, body := n.Get(t, "health", "/debug/report"+query); code != want {
			t.Errorf("%q: status %d: %s", query, code, body)
		}
	}
	if _, text := n.Get(t, "health", "/debug/report"+token+"&format=text"); !strings.Contains(text, "Observe mode is off") {
		t.Error(text)
	}
	if b := fetchReport(t, n, token).Buckets[0]; b.Status != report.NotObserved || b.Clients != 0 {
		t.Errorf("%+v", b)
	}
}

func TestReportOfAFleet(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 12)
	for i, name := range nodetest.Names(3) {
		c := f.Config(name)
		if c.Proxy.Pooling = configs.PoolingObserve; i == 2 {
			c.Admin.Token = "0123456789abcdef0123"
		}
		f.Start(c)
	}
	f.AwaitGrants()
	for _, n := range f.Nodes {
		mustRun(t, n.Conn(t, "app1", "app name", "shop"), "CREATE TABLE #t (a int CHECK (a > 0))")
	}
	var r report.Report
	nodetest.Eventually(t, "two nodes answer and the third denies access", func() bool {
		r = fetchReport(t, f.Nodes[0], "")
		return len(r.Nodes) == 2 && len(r.Missing) == 1 && strings.Contains(r.Missing[0].Error, "permission denied")
	})
	if b := r.Buckets[0]; b.Needed != 2 || len(b.Apps) != 1 || b.Apps[0].Findings[0].Clients != 2 || b.Programs.PeakPins != 2 {
		t.Errorf("%+v", b)
	}
	if r = fetchReport(t, f.Nodes[0], "?scope=node"); len(r.Nodes) != 1 || r.Buckets[0].Needed != 1 {
		t.Errorf("%+v", r)
	}
}
