package command

import (
	"flag"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testserver"
)

var flagExternal = flag.Bool("drivers.external", false, "run the driver suites against the server in "+testserver.Variable)

// This repeats TestDriversSeeNoDifference against a server that is already running.
func TestDriversOnExternalServer(t *testing.T) {
	if !*flagExternal {
		t.Skip("needs an external server: see make external")
	}
	direct := testserver.DSN(t)
	port, err := strconv.Atoi(direct.Port())
	if err != nil {
		t.Fatal(err)
	}
	certFile, keyFile := nodetest.CertificateFiles(t)
	for _, suite := range driverSuites(driversPython(t)) {
		t.Run(suite.name, func(t *testing.T) {
			suite.require(t)
			results := filepath.Join(t.TempDir(), "results") // shared by both pooling modes
			for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
				t.Run(string(pooling), func(t *testing.T) {
					c := nodetest.Config(configs.Bucket{ID: "bucket-001", Host: direct.Hostname(), Port: port, MaxConnections: 60})
					c.DefaultBucket, c.Proxy.Pooling, c.Proxy.MARSMemory = "bucket-001", pooling, 256
					c.BackendTLS, c.Log.Level = testserver.TLS(direct), "warn"
					c.TLS.CertFile, c.TLS.KeyFile = certFile, keyFile
					pooled, query := *direct, direct.Query()
					if query.Has("cert") { // the node has a certificate of its own
						query.Set("cert", certFile)
						query.Set("certname", "localhost")
					}
					pooled.RawQuery = query.Encode()
					pooled.Host = nodetest.Start(t, c).TDS().String()
					compareDrivers(t, results, direct.String(), pooled.String(), append([]string{suite.name, "--"}, strings.Fields(os.Getenv("CASES"))...)...)
				})
			}
		})
	}
}

// needsEmbedded skips a test that cannot run against an external server.
func needsEmbedded(t *testing.T, why string) {
	t.Helper()
	if *flagExternal {
		t.Skip("needs the embedded server: " + why)
	}
}
