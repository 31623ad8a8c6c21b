package command

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// To regenerate the table of results with a larger run:
//
//	go test ./cmd/node/cli/command -count=1 -run TestDriversDoNotPin -pins.turns=1000 -pins.table=$PWD/docs/results/pins.md
var (
	pinsTurns = flag.Int("pins.turns", 5, "turns of each pattern")
	pinsTable = flag.String("pins.table", "", "file for the table of what pins, in Markdown")
)

// pinDrivers lists the drivers in the results table. name is the driver's name in its suite's test
// cases. The map gives the typical workload patterns that do not apply to the driver, each with the
// reason.
var pinDrivers = []struct {
	name, suite string
	lacks       map[string]string
}{
	{"go-mssqldb", "gomssql", nil},
	{"tedious", "tedious", nil},
	{"mssql", "mssql", nil},
	{"pymssql", "freetds", map[string]string{"prepared": "it does not prepare"}},
	{"pymssql-autocommit", "freetds", map[string]string{"prepared": "it does not prepare", "transactions": "off"}},
	{"tsql", "freetds", map[string]string{"prepared": "it does not prepare"}},
	{"SqlClient", "dotnet", nil},
	{"Dapper", "dotnet", map[string]string{"plain": "as with parameters", "prepared": "it does not prepare", "transactions": "those of SqlClient"}},
	{"pyodbc", "odbc", nil},
	{"pyodbc-autocommit", "odbc", map[string]string{"transactions": "off"}},
	{"mssql-jdbc", "jdbc", nil},
	{"mssql-jdbc-cursors", "jdbc", nil},
	{"hikaricp", "jdbc", nil},
	{"jtds", "jtds", nil},
	{"r2dbc", "r2dbc", nil},
	{"vertx", "vertx", nil},
	{"tiberius", "tiberius", map[string]string{"prepared": "it does not prepare"}},
	{"msodbc", "msodbc-wire", nil},
	{"msodbc-autocommit", "msodbc-wire", map[string]string{"transactions": "off"}},
	{"odbc18", "msodbc", nil},
	{"odbc18-autocommit", "msodbc", map[string]string{"transactions": "off"}},
}

// cursorDrivers read results through cursors, which pin a client while they are open.
var cursorDrivers = []string{"r2dbc", "mssql-jdbc-cursors"}

// The typical workload patterns must not pin a client. The contrast patterns are controls that must.
var (
	typicalPatterns  = []string{"plain", "parameters", "prepared", "transactions"}
	contrastPatterns = []string{"bulk", "temp_table"}
)

// Drivers' own requests and common application patterns do not keep a backend outside transactions.
func TestDriversDoNotPin(t *testing.T) {
	t.Parallel()
	needsEmbedded(t, "its expected pins are those of that server")
	python := driversPython(t)
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 3, "app1"))
	c.Proxy.Pooling, c.BackendTLS.Mode = configs.PoolingTransaction, configs.BackendTLSOff
	n := nodetest.Start(t, c)
	dsn := plainDSN(n.TDS())
	var rows []pinRow
	for _, d := range pinDrivers {
		t.Run(d.name, func(t *testing.T) {
			suites := driverSuites(python)
			suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == d.suite })].require(t)
			for _, pattern := range slices.Concat(typicalPatterns, contrastPatterns) {
				before := s.Stats()
				row, ok := runPattern(t, n, dsn, d.suite, d.name, pattern)
				after := s.Stats()
				row.logins, row.resets = int(after.TotalLogins-before.TotalLogins), int(after.Resets-before.Resets)
				typical := slices.Contains(typicalPatterns, pattern)
				switch _, lacking := d.lacks[pattern]; {
				case !ok && !typical || lacking:
					continue
				case !ok:
					t.Errorf("there is no pattern %s", pattern)
					continue
				case row.requests == 0 || row.acquired == 0:
					t.Errorf("%s: %+v: nothing went through the node", pattern, row)
				case typical && row.pins > 0 && !(pattern == "transactions" && pinnedOnlyFor("transaction", row.reasons)) && !(slices.Contains(cursorDrivers, d.name) && pinnedOnlyFor("cursor", row.reasons)):
					t.Errorf("%s pins: %v", pattern, row.reasons)
				case pattern == "temp_table" && row.pins == 0:
					t.Errorf("%s does not pin: nothing is counted", pattern)
				}
				rows = append(rows, row)
			}
		})
	}
	if *pinsTable != "" && !t.Failed() {
		if err := writePinTable(t.Context(), *pinsTable, rows, s.Stats().PeakSessions); err != nil {
			t.Fatal(err)
		}
	}
}

// pinnedOnlyFor reports whether reason is the only cause of a client's pins. The tests use it to allow
// two expected pins. In TDS 7.1 a transaction pins, because the server does not report transactions.
// And some drivers read every result through a cursor.
func pinnedOnlyFor(reason string, reasons []string) bool {
	return len(reasons) == 1 && strings.HasPrefix(reasons[0], reason+" ")
}

// A hundred clients that begin a transaction on connect and after each commit share five
// connections, because an empty transaction needs no backend.
func TestIdleTransactionsHoldNoConnection(t *testing.T) {
	driversPython(t)
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
	c.Proxy.Pooling, c.BackendTLS.Mode = configs.PoolingTransaction, configs.BackendTLSOff
	n := nodetest.Start(t, c)
	t.Setenv("TDS_IDLE_CLIENTS", "100")
	dsn := plainDSN(n.TDS())
	out, err := driverCases(t, dsn, "msodbc-wire", "tran/many-idle").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "all got on") {
		t.Errorf("%v\n%s", err, out)
	}
	if st := s.Stats(); st.PeakSessions > 5 {
		t.Errorf("the server saw %d sessions", st.PeakSessions)
	}
}

// pinRow holds the measurements for one driver and pattern.
type pinRow struct {
	driver, pattern string
	requests        int // requests that the server responded to
	acquired        int // backends acquired for the requests
	pins            int
	reasons         []string
	logins, resets  int // counted by the server
}

// runPattern runs one case of a suite against a node; ok is false if there is
// no such case.
func runPattern(t *testing.T, n *nodetest.Node, dsn, suite, driver, pattern string) (row pinRow, ok bool) {
	t.Helper()
	before := pinCounts(t, n)
	cmd := driverCases(t, dsn, suite, "pattern/"+driver+"/"+pattern)
	cmd.Env = append(os.Environ(), "TDS_PATTERN_TURNS="+strconv.Itoa(*pinsTurns))
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", pattern, err, out)
	}
	if len(out) == 0 {
		return row, false
	}
	nodetest.Eventually(t, "the client is gone", func() bool { return n.Clients() == 0 })
	after := pinCounts(t, n)
	row = pinRow{driver: driver, pattern: pattern, requests: after.requests - before.requests, acquired: after.acquired - before.acquired}
	for r := statement.NoReason + 1; r.String() != "unknown"; r++ {
		if p := after.pins[r.String()] - before.pins[r.String()]; p > 0 {
			row.pins += p
			row.reasons = append(row.reasons, fmt.Sprintf("%s %d", r, p))
		}
	}
	return row, true
}

type pinCount struct {
	requests, acquired int
	pins               map[string]int // number of pins by reason
}

// pinCounts reads the node's metrics.
func pinCounts(t *testing.T, n *nodetest.Node) pinCount {
	t.Helper()
	_, page := n.Get(t, "metrics", "/metrics")
	c := pinCount{pins: map[string]int{}}
	for line := range strings.Lines(page) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		base, labels, _ := strings.Cut(name, "{")
		v, err := strconv.ParseFloat(value, 64)
		if err != nil {
			continue // skip comment lines
		}
		switch {
		case base == "proxy_query_duration_seconds_count":
			c.requests += int(v)
		case base == "proxy_connections_total" && strings.Contains(labels, `status="acquired`):
			c.acquired += int(v)
		case base == "proxy_connections_pinned", base == "proxy_pinning_duration_seconds_count":
			_, reason, _ := strings.Cut(labels, `pin_reason="`)
			reason, _, _ = strings.Cut(reason, `"`)
			c.pins[reason] += int(v)
		}
	}
	return c
}
