package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// commitStyle is how a driver ends transactions with autocommit off. Empty texts stand for transaction manager requests.
type commitStyle struct {
	version                 tds.Version
	setup, commit, rollback string
}

var commitStyles = map[string]commitStyle{
	"FreeTDS":      {tds.V71, "BEGIN TRANSACTION", "IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION", "IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRANSACTION"},
	"implicit 7.1": {tds.V71, "SET IMPLICIT_TRANSACTIONS ON", "IF @@TRANCOUNT > 0 COMMIT TRAN", "IF @@TRANCOUNT > 0 ROLLBACK TRAN"},
	"implicit 7.4": {tds.V74, "SET IMPLICIT_TRANSACTIONS ON", "IF @@TRANCOUNT > 0 COMMIT TRAN", "IF @@TRANCOUNT > 0 ROLLBACK TRAN"},
	"own SQL":      {tds.V71, "SET IMPLICIT_TRANSACTIONS ON", "SELECT 1 IF @@TRANCOUNT > 0 COMMIT", "SELECT 1 IF @@TRANCOUNT > 0 ROLLBACK"},
	"manager":      {version: tds.V74},
}

const (
	browseGoods = "EXEC dbo.browse_goods 0"
	changeGoods = "UPDATE goods SET n = n + 1 WHERE id = 2"
)

// pilotClient is one connection of an observed program.
type pilotClient struct {
	habitClient
	style commitStyle
}

func startPilot(t *testing.T, change func(*configs.Config), schema ...string) *nodetest.Node {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{})
	schema = append(schema, "CREATE PROCEDURE dbo.browse_goods @log int AS IF @log = 1 INSERT notes (n) VALUES (1) SELECT n FROM goods")
	mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), slices.Concat(habitSchema, schema)...)
	s.BackdateProcedures(time.Hour)
	c := inspectingConfig(s, 40, false)
	c.Proxy.Pooling = configs.PoolingObserve
	change(c)
	return nodetest.Start(t, c)
}

func dialAutocommit(t *testing.T, n *nodetest.Node, l tds.Login7) *pilotClient {
	t.Helper()
	return &pilotClient{habitClient: habitClient{dialObserved(t, n, l), n}}
}

func (s commitStyle) dial(t *testing.T, n *nodetest.Node, l tds.Login7) *pilotClient {
	t.Helper()
	l.Version = s.version
	c := dialAutocommit(t, n, l)
	c.style = s
	c.control(s.setup, tds.TransMgr{Type: tds.TMBegin})
	return c
}

func (c *pilotClient) control(text string, m tds.TransMgr) {
	c.t.Helper()
	if text != "" {
		c.run(text)
	} else {
		c.answered(c.TransMgr(m))
	}
}

func (c *pilotClient) run(text string) { c.answered(c.Batch(text, 0)) }

func (c *pilotClient) commit() {
	c.control(c.style.commit, tds.TransMgr{Type: tds.TMCommit, BeginNext: true})
}

func (c *pilotClient) rollBack() {
	c.control(c.style.rollback, tds.TransMgr{Type: tds.TMRollback, BeginNext: true})
}

func (c *pilotClient) fail(text string) {
	c.t.Helper()
	if r, err := c.Query(text); err != nil || r.Err() == nil {
		c.t.Fatalf("%s: %v, want an error of the server", text, err)
	}
}

func (c *pilotClient) timeOut(after time.Duration) {
	c.t.Helper()
	if err := c.Batch("WAITFOR DELAY '01:00'", 0); err != nil {
		c.t.Fatal(err)
	}
	testwait.Pause(c.t.Context(), after)
	if err := c.Attention(); err != nil {
		c.t.Fatal(err)
	}
	for acknowledged := false; !acknowledged; {
		r, err := c.Read()
		if err != nil {
			c.t.Fatal(err)
		}
		acknowledged = tds.DoneStatus(r.Tokens[len(r.Tokens)-1].Body[0])&tds.DoneAttention != 0
	}
}

func (c *pilotClient) pause() { testwait.Pause(c.t.Context(), time.Second) }

const pilotDesks = 20

// runThreeKinds runs three kinds of programs, and returns their connections.
func runThreeKinds(t *testing.T, n *nodetest.Node) (all []*pilotClient) {
	// Autocommit is off. They ignore errors, and do not commit after a read.
	for i := range pilotDesks {
		c := commitStyles["FreeTDS"].dial(t, n, tds.Login7{AppName: "desk", CltIntName: "ODBC", HostName: fmt.Sprint("pc", i), ClientPID: 7})
		c.fail(duplicateKey)
		c.run(changeGoods)
		c.commit()
		c.run(browseGoods)
		c.pause()
		all = append(all, c)
	}
	// This one rolls back after an error, and uses a second connection during an edit.
	login := tds.Login7{AppName: "stock", CltIntName: "OLEDB", HostName: "pc0", ClientPID: 8}
	first, second := commitStyles["manager"].dial(t, n, login), dialAutocommit(t, n, login)
	first.fail(duplicateKey)
	first.rollBack()
	first.run(changeGoods)
	first.pause()
	second.run("SELECT 1")
	first.commit()
	// This one has autocommit, a command timeout and no process ID.
	job := dialAutocommit(t, n, tds.Login7{AppName: "job", CltIntName: "jTDS", ClientPID: 123, Version: tds.V71})
	job.fail(duplicateKey)
	job.timeOut(3 * time.Second)
	job.run(browseGoods)
	job.pause()
	return append(all, first, second, job)
}

func TestReportDescribesThreeKindsOfPrograms(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := startPilot(t, func(*configs.Config) {})
		clients := runThreeKinds(t, n)
		r := fetchReport(t, n, "")
		checkThreeKinds(t, r)

		applyReportSettings(t, n, r)
		for _, c := range clients {
			_ = c.Close()
		}
		nodetest.Eventually(t, "the programs have left", func() bool { return n.Clients() == 0 })
		next := *n.Next
		next.Pool.InspectTransactions = true
		next.Buckets = slices.Clone(next.Buckets)
		next.Buckets[0].MaxConnections = r.Buckets[0].InspectedConnections
		n.ReloadWith(t, &next)
		runThreeKinds(t, n)
		if got, want := nodetest.One[int](t, n.Conn(t, "app1"), readGoods+" WHERE id = 2"), 2+2*(pilotDesks+1); got != want {
			t.Errorf("the counter is %d, want %d", got, want)
		}
	})
}

func checkThreeKinds(t *testing.T, r report.Report) {
	t.Helper()
	type description struct {
		driver       readiness.Driver
		transactions readiness.Transactions
		processes    readiness.Processes
		timeout      time.Duration
		edits        int
	}
	const n = pilotDesks
	want := map[string]description{
		"desk": {
			driver: readiness.Driver{Name: "ODBC", TDS: "7.1"}, processes: readiness.Processes{Count: n},
			transactions: readiness.Transactions{Count: 2 * n, OpenAfterRead: n, Unproven: n, Failed: n, CommitsAfterError: n, UnprotectedCommits: n},
		},
		"stock": {
			driver: readiness.Driver{Name: "OLEDB", TDS: "7.4"}, processes: readiness.Processes{Count: 1, SecondConnection: 1},
			transactions: readiness.Transactions{Count: 2, Failed: 1}, edits: 1,
		},
		"job": {driver: readiness.Driver{Name: "jTDS", TDS: "7.1"}, processes: readiness.Processes{ClientsWithoutID: 1}, timeout: 3 * time.Second},
	}
	b := r.Buckets[0]
	for _, a := range b.Apps {
		p := a.Programs
		if got := (description{p.Drivers[0].Driver, p.Transactions, p.Processes, p.Cancels.Longest.Round(time.Second), p.PeakEdits}); got != want[a.Name] {
			t.Errorf("%s: %+v, want %+v", a.Name, got, want[a.Name])
		}
	}
	advice := []string{"Verdict: Ready", "those that inspect_transactions may release", "Run sluice verify", "ignores_errors: true", "reserve_connections: 2"}
	text := strings.Join(strings.Fields(r.Text()), " ")
	if len(b.Apps) != len(want) || b.InspectedConnections > n/2 || slices.ContainsFunc(advice, func(s string) bool { return !strings.Contains(text, s) }) {
		t.Fatal(r.Text())
	}
}

func TestReportCountsTransactionsOfEveryStyle(t *testing.T) {
	t.Parallel()
	type counts = readiness.Transactions
	for name, style := range commitStyles {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startPilot(t, func(c *configs.Config) { c.Buckets[0].IgnoresErrors = true })
			c := style.dial(t, n, tds.Login7{})
			run := func(text string) func() { return func() { c.run(text) } }
			fail := func(text string) func() { return func() { c.fail(text) } }
			cancel := func(after time.Duration) func() { return func() { c.timeOut(after) } }
			for _, tc := range []struct {
				name        string
				steps       []func() // a commit follows
				want        counts
				edits, pins int
			}{
				{name: "empty", steps: []func(){c.pause}},
				{name: "committed read", steps: []func(){run(readGoods)}, want: counts{Count: 1}},
				{name: "reads", steps: []func(){run(readGoods), c.pause, run(readGoods), c.pause}, want: counts{Count: 1, OpenAfterRead: 1}},
				{name: "procedure", steps: []func(){run(browseGoods), c.pause}, want: counts{Count: 1, OpenAfterRead: 1, Unproven: 1}},
				{name: "savepoint", steps: []func(){run(readGoods), run("SAVE TRAN s"), c.pause}, want: counts{Count: 1, OpenAfterRead: 1, Kept: 1}},
				{name: "write", steps: []func(){func() { c.call(tds.ProcPrepExec, 0, nil, "", changeGoods) }, c.pause}, want: counts{Count: 1}, edits: 1},
				{name: "lock", steps: []func(){run(readGoods + " WITH (UPDLOCK)"), run(readGoods), c.pause}, want: counts{Count: 1}, edits: 1},
				{name: "ignored", steps: []func(){fail(duplicateKey), fail(duplicateKey), run(changeGoods)}, want: counts{Count: 1, Failed: 1, CommitsAfterError: 1}},
				{name: "handled", steps: []func(){fail(duplicateKey), c.rollBack, run(changeGoods)}, want: counts{Count: 2, Failed: 1}},
				{name: "timeout", steps: []func(){run(changeGoods), cancel(time.Second)}, want: counts{Count: 1, Failed: 1, CommitsAfterError: 1}},
				{name: "quick cancel", steps: []func(){run(changeGoods), cancel(time.Millisecond)}, want: counts{Count: 1}},
				{name: "pin", steps: []func(){run("CREATE TABLE #t (a int CHECK (a > 0))"), c.pause, run("DROP TABLE #t")}, want: counts{Count: 1}, pins: 1},
				{name: "aborted", steps: []func(){run("SET XACT_ABORT ON"), fail(duplicateKey)}, want: counts{Count: 1, Failed: 1, CommitsAfterError: 1}},
			} {
				if tc.name == "aborted" && style.commit == "" {
					continue // such a driver sends no commit without a transaction
				}
				resetReport(t, n)
				for _, step := range append(tc.steps, c.commit, c.pause) {
					step()
				}
				if p := fetchReport(t, n, "").Buckets[0].Programs; p.Transactions != tc.want || p.PeakEdits != tc.edits || p.PeakPins != tc.pins {
					t.Errorf("%s: %+v, %d edits, %d pins", tc.name, p.Transactions, p.PeakEdits, p.PeakPins)
				}
			}
		}))
	}
}

func TestReportOmitsTheNodesOwnCancels(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := startPilot(t, func(c *configs.Config) { c.Proxy.QueryTimeout = 2 * time.Second })
		dialAutocommit(t, n, tds.Login7{}).fail("WAITFOR DELAY '01:00'")
		if c := fetchReport(t, n, "").Buckets[0].Programs.Cancels; c.Count != 0 || c.LongestWait == 0 {
			t.Errorf("%+v", c)
		}
	})
}

// The report predicts the logins that HOST_NAME() in unused code causes. In transaction pooling, status names them too.
func TestHostNameLoginsAreReported(t *testing.T) {
	t.Parallel()
	for mode, limit := range map[configs.PoolingMode]int{configs.PoolingObserve: 40, configs.PoolingTransaction: 4} {
		for value, costly := range map[string]bool{"HOST_NAME()": true, "1": false} {
			t.Run(string(mode)+"/"+value, nodetest.Virtual(func(t *testing.T) {
				n := startPilot(t, func(c *configs.Config) {
					c.Proxy.Pooling = mode
					c.Buckets[0].MaxConnections = limit
				}, "CREATE PROCEDURE dbo.unused AS SELECT "+value)
				var desks []*pilotClient
				for i := range pilotDesks {
					desks = append(desks, commitStyles["FreeTDS"].dial(t, n, tds.Login7{HostName: fmt.Sprint("pc", i)}))
				}
				for _, c := range slices.Repeat(desks, 4) {
					c.run(readGoods)
					c.run("UPDATE goods SET n = n")
					c.commit()
					testwait.Pause(t.Context(), 100*time.Millisecond)
				}
				r := fetchReport(t, n, "")
				text := r.Text()
				if r.Buckets[0].HostNameLogins.Share > 0.25 != costly || strings.Contains(text, "pool.match_host_name") != costly ||
					strings.Contains(text, "auth.mode") || strings.Contains(text, "Unknown for stored code") || strings.Contains(r.Configuration, "host") {
					t.Error(text)
				}
				if got := poolingDiagnoses(t, n.Console(t, configs.RoleStats)); slices.Contains(got, "host_name_logins") != (costly && mode == configs.PoolingTransaction) {
					t.Errorf("diagnoses %q", got)
				}
			}))
		}
	}
}
