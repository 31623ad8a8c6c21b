package command

import (
	"os"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// With its defaults, the .NET pool keeps idle clients connected for minutes. They must not occupy a
// backend.
func TestIdleClientsOfSqlClientHoldNothing(t *testing.T) {
	const clients, backends = "100", 5
	suites := driverSuites(driversPython(t))
	suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == "dotnet" })].require(t)
	s := nodetest.Server(t, sandbox.Options{MaxConnections: backends})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, backends, "app1"))
	c.Proxy.Pooling, c.BackendTLS.Mode = configs.PoolingTransaction, configs.BackendTLSOff
	n := nodetest.Start(t, c)
	cmd := driverCases(t, plainDSN(n.TDS()), "dotnet", "connect/idle-clients")
	cmd.Env = append(os.Environ(), "TDS_IDLE_CLIENTS="+clients)
	before := pinCounts(t, n)
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), clients+" clients") {
		t.Errorf("%v\n%s", err, out)
	}
	for reason, count := range pinCounts(t, n).pins {
		if count > before.pins[reason] {
			t.Errorf("%d pins: %s", count, reason)
		}
	}
}
