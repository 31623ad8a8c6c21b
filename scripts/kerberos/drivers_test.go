package kerberos

import (
	"bytes"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// driverLogins is how many times each driver logs in.
// The node adds a few logins of its own, for the reset check.
const driverLogins = 10

// driver is a suite in scripts/drivers.
type driver struct {
	suite string
	needs string // a shell command that succeeds if it is installed
}

var drivers = []driver{
	{"dotnet", `dotnet --list-sdks | grep '^10\.'`},
	{"jdbc", "command -v java && command -v mvn"},
	{"gomssql", "command -v go"},
	{"freetds", "command -v tsql && /usr/bin/python3 -c 'import pymssql'"},
}

func (d driver) installed() bool { return exec.Command("bash", "-c", d.needs).Run() == nil }

// run runs the cases with a prefix. The suite requires a user name, but login/kerberos ignores it.
func (d driver) run(t *testing.T, port int, prefix string, env ...string) string {
	t.Helper()
	dsn := fmt.Sprintf("tds://unused@%s:%d/%s?encrypt=on", nodeHost, port, database)
	cmd := exec.CommandContext(t.Context(), "bash", "../drivers/run.sh", dsn, d.suite, "--", prefix)
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append(cmd.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", d.suite, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func buildDrivers(t *testing.T) {
	for _, d := range drivers {
		if d.installed() {
			d.run(t, 1, "no such case")
		}
	}
}

// runDrivers checks that each driver's requests run as its user, and calls after for each.
func (s *site) runDrivers(t *testing.T, after func(t *testing.T, serverLogins int)) {
	for _, d := range drivers {
		t.Run(d.suite, func(t *testing.T) {
			if !d.installed() {
				t.Skipf("needs %s (.ci/run installs it)", d.needs)
			}
			u, before := s.newUser(t), s.primary.TotalLogins()
			got := d.run(t, s.Ports.TDS, "login/kerberos", append(u.tickets.Env(), fmt.Sprint("TDS_KERBEROS=", driverLogins))...)
			if want := d.suite + "/login/kerberos\t" + strings.Join(slices.Repeat([]string{u.loginName()}, driverLogins), " "); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
			after(t, s.primary.TotalLogins()-before)
		})
	}
}

// A node without a keytab relays each login on a dedicated connection.
func testRelayedDrivers(t *testing.T, d *domain) {
	s := d.relayingSite(t)
	s.start(t)
	s.runDrivers(t, func(t *testing.T, serverLogins int) {
		if serverLogins != driverLogins {
			t.Errorf("%d server logins for %d clients", serverLogins, driverLogins)
		}
	})
}

func testPooledDrivers(t *testing.T, d *domain, mode string) {
	s := d.poolingSite(t, mode)
	s.Buckets[0]["max_connections"] = 1 // so that each client waits for its predecessor's connection
	s.start(t)
	s.runDrivers(t, func(t *testing.T, serverLogins int) {
		if serverLogins > driverLogins/2 {
			t.Errorf("%d server logins for %d clients: they did not share a connection", serverLogins, driverLogins)
		}
	})
}
