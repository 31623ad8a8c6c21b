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
	needs string // a shell command that succeeds if the driver is installed
}

var (
	sqlClient = driver{"dotnet", `dotnet --list-sdks | grep '^10\.'`}
	jdbc      = driver{"jdbc", "command -v java && command -v mvn"}
)

var drivers = []driver{
	sqlClient,
	jdbc,
	{"gomssql", "command -v go"},
	{"freetds", "command -v tsql && /usr/bin/python3 -c 'import pymssql'"},
}

func (d driver) installed() bool { return exec.Command("bash", "-c", d.needs).Run() == nil }

func (d driver) require(t *testing.T) {
	if !d.installed() {
		t.Skipf("needs %s (.ci/run installs it)", d.needs)
	}
}

// run runs the cases whose names have the given prefix. The suite requires a user name,
// but login/kerberos ignores it.
func (d driver) run(t *testing.T, port int, prefix string, env ...string) string {
	t.Helper()
	out, err := d.output(t, nodeHost, port, env, prefix)
	check(t, err)
	return out
}

func (d driver) output(t *testing.T, host string, port int, env []string, args ...string) (string, error) {
	dsn := fmt.Sprintf("tds://unused@%s:%d/%s?encrypt=on", host, port, database)
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{"../drivers/run.sh", dsn, d.suite, "--"}, args...)...)
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append(cmd.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", d.suite, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func buildDrivers(t *testing.T) {
	for _, d := range drivers {
		if d.installed() {
			d.run(t, 1, "no such case")
		}
	}
}

// runDrivers checks that each driver's requests run as its user, and runs the callback
// after each driver.
func (s *site) runDrivers(t *testing.T, after func(t *testing.T, serverLogins int)) {
	for _, d := range drivers {
		t.Run(d.suite, func(t *testing.T) {
			d.require(t)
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

// testBusyPoolAtExpiry keeps SqlClient's pool busy until after the user's ticket has expired, and
// expects no failed calls. A busy pool makes no new logins, so the node never sees a newer ticket.
func testBusyPoolAtExpiry(t *testing.T, d *domain) {
	sqlClient.require(t)
	s := d.poolingSite(t, transaction)
	s.Settings["recovery.key"] = "MDEyMzQ1Njc4OWFiY2RlZg==" // lets the one idle connection recover its session
	s.start(t)
	short := s.withShortTicket(t, s.newUser(t).account)
	// The pool stays busy for longer than a drain would wait.
	out, err := sqlClient.output(t, nodeHost, s.Ports.TDS, short.tickets.Env(), "--busy-until", fmt.Sprint(short.expiredBy.Unix()+7))
	check(t, err)
	t.Log(out)
	var full, calls, failures int64
	_, err = fmt.Sscanf(out, "dotnet/%d %d %d", &full, &calls, &failures)
	check(t, err)
	if full >= short.validUntil.Unix() {
		t.Fatalf("the pool did not fill within %v", shortLifetime)
	}
	if calls == 0 || failures > 0 {
		t.Errorf("%d calls succeeded, %d failed", calls, failures)
	}
}
