package node_test

import (
	"database/sql"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// observedTables is a node in observe mode without a login of its own, whose programs leave #tables behind.
type observedTables struct {
	*nodetest.Node
	t      *testing.T
	server *sandbox.Server
}

func observeTables(t *testing.T, limit int) observedTables {
	n, s := observingNode(t, func(c *configs.Config) { c.Buckets[0].MaxConnections = limit })
	return observedTables{n, t, s}
}

const createObservedTable = "CREATE TABLE #t (a int IDENTITY(5, 1), b int) INSERT #t VALUES (1)"

func (o observedTables) program(app string) *sql.Conn {
	conn := o.Conn(o.t, "app1", "app name", app)
	mustRun(o.t, conn, createObservedTable)
	return conn
}

// expect waits until an application's findings begin with the given texts, in alphabetical order.
func (o observedTables) expect(app string, want ...string) {
	o.t.Helper()
	var found []string
	defer func() { o.t.Log(app, found) }()
	nodetest.Eventually(o.t, "the findings are "+strings.Join(want, ", "), func() bool {
		found = slices.Sorted(slices.Values(findingsOf(fetchReport(o.t, o.Node, ""), app)))
		return slices.EqualFunc(found, want, strings.HasPrefix)
	})
}

// selfCheckSteps selects the requests of the self-check.
var selfCheckSteps = regexp.MustCompile(`#sluice_[0-9a-f]{16}_`).MatchString

func TestObserveModeRunsTheSelfCheckOnce(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		o := observeTables(t, 5)
		mustRun(t, o.Conn(t, "app1"), "SELECT 1")
		testwait.Pause(t.Context(), time.Second)
		logins := o.server.TotalLogins()
		first, second := o.Conn(t, "app1", "app name", "first"), o.Conn(t, "app1", "app name", "second")
		testwait.Pause(t.Context(), time.Second) // a login in progress would interrupt the check
		mustRun(t, first, createObservedTable)
		mustRun(t, second, createObservedTable)
		o.expect("first", "saved_tables: #t")
		o.expect("second", "saved_tables: #t")
		nodetest.Eventually(t, "the check's connection is closed", func() bool { return o.server.Sessions() == 3 })
		if got := o.server.TotalLogins() - logins; got != 3 {
			t.Errorf("%d logins for two programs and one check", got)
		}
		var identity, rows int
		if err := first.QueryRowContext(t.Context(), "SELECT @@IDENTITY, @@ROWCOUNT").Scan(&identity, &rows); err != nil || identity != 5 || rows != 1 {
			t.Errorf("the program's values are %d and %d: %v", identity, rows, err)
		}
	})
}

func TestObservedSelfCheckOutwaitsALogin(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{LoginDelay: time.Second})
		c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
		c.Proxy.Pooling = configs.PoolingObserve
		o := observedTables{nodetest.Start(t, c), t, s}
		o.program("first")
		testwait.Pause(t.Context(), time.Second/2)
		o.Conn(t, "app1") // its login is in progress when that of the check ends
		o.expect("first", "saved_tables: #t")
	})
}

func TestReportListsTheTablesOfAProgramThatLeavesBeforeTheSelfCheck(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		o := observeTables(t, 1)
		db := o.Open(t, "app1", "app name", "brief")
		if _, err := db.ExecContext(t.Context(), "CREATE TABLE #t (a int)"); err != nil {
			t.Fatal(err)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		o.expect("brief", "saved_tables: #t")
	})
}

func TestReportShowsAFailedSelfCheck(t *testing.T) {
	t.Parallel()
	for view, want := range map[string][]string{
		"sys.objects":          {"table_self_check: has failed: tempdb's catalog", "temp_table: #t is not saved: the server has failed the self-check"},
		"sys.identity_columns": {"saved_tables: #t", "table_self_check: has failed for tables with an identity"},
	} {
		t.Run(view, nodetest.Virtual(func(t *testing.T) {
			o := observeTables(t, 5)
			defer o.server.SetCatalogFault(sandbox.CatalogFault{Database: "tempdb", View: view, HideRows: true}).Release()
			first := o.program("first")
			o.expect("first", want...)
			o.program("later")
			o.expect("later", want...)
			needed := map[string]int{"sys.objects": 2}[view]
			mustRun(t, first, "SELECT * FROM #t")
			nodetest.Eventually(t, "the report counts the pins", func() bool { return resetReport(t, o.Node).Buckets[0].Needed == needed })
		}))
	}
}

func TestObservedSelfCheckNeedsASpareConnection(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		o := observeTables(t, 1)
		steps := o.server.SetRequestFault(sandbox.RequestFault{Match: selfCheckSteps})
		defer steps.Release()
		o.program("only")
		o.expect("only", "saved_tables: #t", "table_self_check: has not run")
		testwait.Pause(t.Context(), 5*time.Minute)
		if steps.Requests() != 0 || o.server.PeakSessions() != 1 {
			t.Errorf("%d steps have run, and the server has had %d sessions", steps.Requests(), o.server.PeakSessions())
		}
	})
}

func TestObservedSelfCheckGivesWayToAClient(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		o := observeTables(t, 2)
		step := o.server.SetRequestFault(sandbox.RequestFault{Match: selfCheckSteps, Block: true})
		o.program("first")
		nodetest.Eventually(t, "the check has the last connection", func() bool { return step.Requests() == 1 })
		time.AfterFunc(time.Second, step.Release)
		mustRun(t, o.Conn(t, "app1"), "SELECT 1")
		o.expect("first", "saved_tables: #t", "table_self_check: has not run")
		if peak := o.server.PeakSessions(); peak > 2 {
			t.Errorf("the server has had %d sessions", peak)
		}
	})
}
