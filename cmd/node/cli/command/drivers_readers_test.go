package command

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/sandbox"
)

// Six clients with autocommit off share three connections, although none commits after a read. The
// embedded server checks that no released transaction had a write or a lock.
func TestDriversShareConnectionsWithAutocommitOff(t *testing.T) {
	python := driversPython(t)
	suites := driverSuites(python)
	for _, d := range []struct{ suite, driver string }{
		{"odbc", "pyodbc-7.4"},
		{"odbc", "pyodbc-7.1"},
		{"msodbc", "pyodbc-7.4"},
		{"freetds", "pymssql-7.4"},
		{"freetds", "pymssql-7.1"},
		{"freetds", "pytds-7.4"},
		{"freetds", "pytds-7.1"},
		{"jdbc", "mssql-jdbc"},
		{"jtds", "jtds"},
	} {
		t.Run(d.suite+"/"+d.driver, func(t *testing.T) {
			if !*flagExternal { // on an external server, the drivers use the same table
				t.Parallel()
			}
			suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == d.suite })].require(t)
			if strings.HasPrefix(d.driver, "pytds") {
				driverSuite{needs: [][]string{{python, "-c", "import pytds"}}}.require(t)
			}
			compareOnThreeConnections(t, d.suite, "readers/"+d.driver, d.driver == "jtds" || strings.HasSuffix(d.driver, "7.1"))
		})
	}
}

// Six clients call every catalog function and stay connected, on three connections.
func TestDriversShareConnectionsAfterCatalogCalls(t *testing.T) {
	for _, suite := range driverSuites(driversPython(t)) {
		if !slices.Contains([]string{"odbc", "msodbc", "jdbc", "jtds"}, suite.name) {
			continue
		}
		t.Run(suite.name, func(t *testing.T) {
			if !*flagExternal { // on an external server, the ODBC drivers use the same tables
				t.Parallel()
			}
			suite.require(t)
			compareOnThreeConnections(t, suite.name, "catalog/", suite.name == "odbc" || suite.name == "jtds")
		})
	}
}

// compareOnThreeConnections runs a suite's cases directly and through a small pool, and requires a released transaction.
func compareOnThreeConnections(t *testing.T, suite, cases string, tds71 bool) {
	t.Helper()
	var releases nodetest.Releases
	compareInSmallPool(t, &releases, suite, cases, tds71)
	t.Logf("%d transactions were released", releases.Count())
	if releases.Count() == 0 {
		t.Error("no transaction was released")
	}
}

// compareInSmallPool runs a suite's cases directly and through a node with three connections, which it returns.
func compareInSmallPool(t *testing.T, releases *nodetest.Releases, suite, cases string, tds71 bool) *nodetest.Node {
	t.Helper()
	direct, behind := readerServers(t, releases, tds71)
	c := nodetest.Config(configs.Bucket{ID: "bucket-001", Host: behind.Addr().String(), Port: int(behind.Port()), MaxConnections: 3})
	c.DefaultBucket = "bucket-001"
	c.Proxy.Pooling = configs.PoolingTransaction
	c.BackendTLS.Mode = configs.BackendTLSOff
	c.Log.Level = "warn"
	pooled := *direct
	node := nodetest.Start(t, c)
	pooled.Host = node.TDS().String()
	compareDrivers(t, "", direct.String(), pooled.String(), suite, "--", cases)
	return node
}

// readerServers returns the DSN for direct connections, and the address of the server behind the node.
// Neither needs encryption.
func readerServers(t *testing.T, releases *nodetest.Releases, tds71 bool) (direct *url.URL, behind netip.AddrPort) {
	t.Helper()
	if !*flagExternal {
		direct, err := url.Parse(plainDSN(nodetest.Server(t, sandbox.Options{}).Addr()))
		if err != nil {
			t.Fatal(err)
		}
		return direct, netip.MustParseAddrPort(nodetest.Server(t, releases.Watch(t, sandbox.Options{})).Addr().String())
	}
	direct = testserver.DSN(t)
	if tds71 && testserver.TLS(direct).Mode == configs.BackendTLSStrict {
		t.Skip("TDS 7.1 cannot be used with encrypt=strict")
	}
	direct.Host = testserver.Unencrypted(t, direct)
	direct.RawQuery = "encrypt=off"
	return direct, netip.MustParseAddrPort(releases.WatchExternal(t, direct.Host))
}
