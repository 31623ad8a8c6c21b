package command

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// Real drivers must get the same results through a node as without one. The suites are in
// scripts/drivers; each runs against the embedded server directly, then through nodes in front of
// it, and the results are compared line by line.
func TestDriversSeeNoDifference(t *testing.T) {
	t.Parallel()
	needsEmbedded(t, "TestDriversOnExternalServer replaces it")
	python := driversPython(t)
	certFile, keyFile := nodetest.CertificateFiles(t)
	for _, suite := range driverSuites(python) {
		t.Run(suite.name, func(t *testing.T) {
			t.Parallel()
			suite.require(t)
			cert, err := tls.LoadX509KeyPair(certFile, keyFile)
			if err != nil {
				t.Fatal(err)
			}
			s := nodetest.Server(t, sandbox.Options{
				Databases: []string{"app1", "app2"}, Certificate: &cert,
				Logins: map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}, "second": {Password: "Other!456", Database: "app2"}},
			})
			results := filepath.Join(t.TempDir(), "results") // shared by both pooling modes
			for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
				t.Run(string(pooling), func(t *testing.T) {
					c := nodetest.Config(nodetest.Bucket("bucket-001", s, 60, "app1", "app2", "master"))
					c.DefaultBucket, c.Proxy.Pooling, c.Proxy.MARSMemory = "bucket-001", pooling, 256
					c.TLS.CertFile, c.TLS.KeyFile = certFile, keyFile
					c.BackendTLS.Mode = configs.BackendTLSVerifyFull
					c.BackendTLS.CAFile, c.BackendTLS.ServerName = certFile, "localhost"
					n := nodetest.Start(t, c)
					compareDrivers(t, results, driverDSN(s.Addr(), certFile), driverDSN(n.TDS(), certFile), suite.name)
				})
			}
			if st := s.Stats(); st.PeakSessions > 60 {
				t.Errorf("the server saw %d sessions, 60 are allowed", st.PeakSessions)
			}
		})
	}
}

// With a single backend, each client reuses the previous client's connection and must see none of
// its state: temp tables, options, database, isolation level, open transaction, locks, context,
// prepared handles.
func TestDriversLeaveNothingOnTheirBackend(t *testing.T) {
	needsEmbedded(t, "it counts the server's sessions and resets")
	python := driversPython(t)
	for _, suite := range driverSuites(python) {
		if suite.name == "r2dbc" || suite.name == "vertx" { // these suites have no cases for leftover state
			continue
		}
		t.Run(suite.name, func(t *testing.T) {
			t.Parallel()
			suite.require(t)
			direct, behind := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
			c := nodetest.Config(nodetest.Bucket("bucket-001", behind, 1, "app1"))
			c.BackendTLS.Mode = configs.BackendTLSOff
			n := nodetest.Start(t, c)
			compareDrivers(t, "", plainDSN(direct.Addr()), plainDSN(n.TDS()), suite.name, "--", "reconnect/")
			st := behind.Stats()
			t.Logf("%d logins at the server, %d resets, at most %d sessions", st.TotalLogins, st.Resets, st.PeakSessions)
			if st.PeakSessions != 1 || st.Resets < 10 {
				t.Errorf("%d sessions at most and %d resets: the connection was not shared", st.PeakSessions, st.Resets)
			}
		})
	}
}

// driversPython returns the Python that has the drivers, or skips the test.
func driversPython(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("real drivers take minutes; run without -short")
	}
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not installed")
	}
	python := os.Getenv("DRIVERS_PYTHON")
	if python == "" {
		python = "/usr/bin/python3"
	}
	if err := exec.Command(python, "-c", "").Run(); err != nil {
		t.Skipf("%s, which compares the results, does not run: %v", python, err)
	}
	return python
}

// driverSuite is a folder of scripts/drivers.
type driverSuite struct {
	name  string
	needs [][]string // commands that must succeed
}

func driverSuites(python string) []driverSuite {
	return []driverSuite{
		{"gomssql", nil},
		{"tedious", [][]string{{"node", "--version"}, {"npm", "--version"}}},
		{"mssql", [][]string{{"node", "--version"}, {"npm", "--version"}}},
		{"freetds", [][]string{{"tsql", "-C"}, {python, "-c", "import pymssql"}}},
		{"odbc", [][]string{{"isql", "--version"}, {python, "-c", "import pyodbc"}}},
		{"dotnet", [][]string{{"bash", "-c", `dotnet --list-sdks | grep '^10\.'`}}},
		{"jdbc", [][]string{{"java", "-version"}, {"mvn", "--version"}}},
		{"jtds", [][]string{{"java", "-version"}, {"mvn", "--version"}}},
		{"r2dbc", [][]string{{"java", "-version"}, {"mvn", "--version"}}},
		{"vertx", [][]string{{"java", "-version"}, {"mvn", "--version"}}},
		{"msodbc-wire", nil},
		{"msodbc", [][]string{{"bash", "-c", "[[ ${ACCEPT_EULA:-} == [yY] ]]"}}}, // the driver's license must be accepted
		{"tiberius", [][]string{{"cargo", "--version"}, {"pkg-config", "--exists", "openssl"}}},
	}
}

func (s driverSuite) require(t *testing.T) {
	t.Helper()
	for _, need := range s.needs {
		if err := exec.Command(need[0], need[1:]...).Run(); err != nil {
			t.Skipf("needs %s: %v (.ci/run installs it)", strings.Join(need, " "), err)
		}
	}
}

// driverDSN returns a DSN in the format that scripts/drivers/README.md describes.
func driverDSN(addr net.Addr, cert string) string {
	u := url.URL{Scheme: "tds", User: url.UserPassword(nodetest.User, nodetest.Password), Host: addr.String(), Path: "app1"}
	u.RawQuery = url.Values{
		"encrypt": {"off,login,on,strict"}, "cert": {cert}, "certname": {"localhost"},
		"user2": {"second"}, "password2": {"Other!456"}, "database2": {"app2"},
	}.Encode()
	return u.String()
}

// plainDSN returns a DSN for unencrypted connections.
func plainDSN(addr net.Addr) string {
	return "tds://" + nodetest.User + ":" + nodetest.Password + "@" + addr.String() + "/app1?encrypt=off"
}

// driverCases returns a command that runs cases of one suite.
func driverCases(t *testing.T, dsn, suite, cases string) *exec.Cmd {
	t.Helper()
	return exec.CommandContext(t.Context(), "bash", "../../../../scripts/drivers/run.sh", dsn, suite, "--", cases)
}

// compareDrivers runs driver suites against two DSNs, the server's and the node's, and fails the test
// if their output differs. results names a file that caches the server's output for later calls, or is
// "" for no cache.
func compareDrivers(t *testing.T, results, direct, node string, args ...string) {
	t.Helper()
	script, err := filepath.Abs("../../../../scripts/drivers/compare.sh")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{script, "env:DIRECT_DSN", "env:NODE_DSN"}, args...)...)
	cmd.Env = append(cmd.Environ(), "DRIVERS_DIRECT="+results, "DIRECT_DSN="+direct, "NODE_DSN="+node)
	out, err := cmd.CombinedOutput()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	t.Log(lines[len(lines)-1])
	if details := strings.Join(lines[max(0, len(lines)-200):], "\n"); err != nil {
		t.Errorf("%v\n%s", err, details)
	} else if strings.HasSuffix(details, "inconclusive") {
		t.Log(details)
	}
	if !strings.Contains(lines[len(lines)-1], "passed") {
		t.Error(fmt.Errorf("no count of cases in the last line: %q", lines[len(lines)-1]))
	}
}
