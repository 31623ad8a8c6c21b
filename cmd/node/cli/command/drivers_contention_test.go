package command

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// Hangfire's 24 workers each hold a lock and need a second connection. DbUp competes with 8 busy clients.
func TestDriversFinishInASmallPool(t *testing.T) {
	needsEmbedded(t, "it starts a new server for each tool")
	suites := driverSuites(driversPython(t))
	suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == "dotnet" })].require(t)
	for _, tool := range []struct {
		name        string
		connections int
		want        string
	}{{"hangfire", 12, "48 jobs"}, {"dbup", 4, "9 scripts, version 9"}} {
		t.Run(tool.name, func(t *testing.T) {
			c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), tool.connections, "app1"))
			c.Proxy.Pooling, c.BackendTLS.Mode = configs.PoolingTransaction, configs.BackendTLSOff
			cmd := driverCases(t, plainDSN(nodetest.Start(t, c).TDS()), "dotnet", "contention/"+tool.name)
			cmd.Env = append(cmd.Environ(), "TDS_CONTENTION=1")
			out, err := cmd.CombinedOutput()
			t.Logf("%s", out)
			if err != nil || !strings.Contains(string(out), "\t"+tool.want) {
				t.Errorf("want %q; error: %v", tool.want, err)
			}
		})
	}
}
