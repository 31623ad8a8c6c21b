package kerberos

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/internal/testing/realmtest"
	"sluice.internal/sluice.git/scripts/rig"
)

// binaryVariable names the environment variable that passes the binary's path to the test
// process in the namespace.
const binaryVariable = "KERBEROS_TEST_BINARY"

const (
	session     = "session"
	transaction = "transaction"
)

var modes = []string{session, transaction}

// All scenarios share one realm. Each has its own node, servers and users.
func TestProgramWithKerberos(t *testing.T) {
	binary := os.Getenv(binaryVariable)
	if binary == "" {
		runInNamespace(t)
		return
	}
	d := newDomain(t, binary)
	t.Run("KDC up", func(t *testing.T) {
		t.Run("relayed drivers", func(t *testing.T) {
			t.Parallel()
			testRelayedDrivers(t, d)
		})
		t.Run("busy pool at expiry", func(t *testing.T) {
			t.Parallel()
			testBusyPoolAtExpiry(t, d)
		})
		for name, offered := range map[string]bool{"Entra ID offered": true, "Entra ID not offered": false} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				testEntraKeywords(t, d, offered)
			})
		}
		for _, mode := range modes {
			for name, scenario := range map[string]func(*testing.T, *domain, string){
				"pooled drivers":    testPooledDrivers,
				"200 clients":       testManyClients,
				"bad tokens":        testBadTokens,
				"required binding":  testRequiredBinding,
				"refused accounts":  testRefusedAccounts,
				"lost group":        testLostGroup,
				"lost mapped group": testLostMappedGroup,
			} {
				t.Run(name+" in "+mode, func(t *testing.T) {
					t.Parallel()
					scenario(t, d, mode)
				})
			}
		}
	})
	for _, mode := range modes {
		t.Run("KDC down in "+mode, func(t *testing.T) { testKDCOutage(t, d, mode) })
	}
}

// runInNamespace first runs the builds, which may need downloads. It then runs this test again with
// only a loopback interface, because drivers look up host names regardless of krb5.conf.
func runInNamespace(t *testing.T) {
	realmtest.Require(t)
	dir := t.TempDir()
	hostname, err := os.Hostname()
	check(t, err)
	hosts := fmt.Sprintf("127.0.0.1 localhost %s\n%s %s\n%s %s\n", hostname, nodeAddress, nodeHost, serverAddress, serverHost)
	check(t, os.WriteFile(filepath.Join(dir, "hosts"), []byte(hosts), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "resolv.conf"), []byte("nameserver 127.0.0.1\n"), 0o600))
	isolated := func(argv ...string) *exec.Cmd {
		const script = `ip link set lo up && mount --bind "$0/hosts" /etc/hosts && mount --bind "$0/resolv.conf" /etc/resolv.conf && exec "$@"`
		return exec.CommandContext(t.Context(), "unshare", append([]string{"--net", "--mount", "--propagation", "private", "sh", "-c", script, dir}, argv...)...)
	}
	if out, err := isolated("true").CombinedOutput(); err != nil {
		t.Skipf("a network namespace needs root, unshare, ip and mount: %v: %s", err, bytes.TrimSpace(out))
	}
	binary, err := rig.Build(t.Context(), dir, false)
	check(t, err)
	buildDrivers(t)

	self, err := os.Executable()
	check(t, err)
	run := flag.Lookup("test.run").Value.String() // the pattern may select subtests
	cmd := isolated(self, "-test.v", "-test.parallel=4", "-test.timeout=15m", "-test.run="+run)
	cmd.Env = append(cmd.Environ(), binaryVariable+"="+binary)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var out bytes.Buffer
	cmd.Stdout = io.MultiWriter(&out, t.Output())
	cmd.Stderr = cmd.Stdout
	if err := cmd.Run(); err != nil || !bytes.Contains(out.Bytes(), []byte("--- PASS: "+t.Name()+" ")) {
		t.Fatalf("the test did not pass in the namespace: %v", err)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
