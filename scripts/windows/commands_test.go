//go:build linux

package windows

import (
	"net/url"
	"os"
	"regexp"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/sandbox"
)

// The demo also runs the emulator and its database as Windows code.
func testDemo(t *testing.T, m *machine) {
	checkContains(t, m.sluice(t, "version"), version)
	demo, log := m.start(t, binary, "demo", "--port", "0", "--http-port", "0", "--metrics-port", "0")
	ready := regexp.MustCompile(`READY host=(\S+) port=(\d+) user=(\S+) password=(\S+) database=app1\n`)
	var line []string
	check(t, demo.AwaitReady(t.Context(), hangTimeout, func() bool {
		text, err := os.ReadFile(log)
		check(t, err)
		line = ready.FindStringSubmatch(string(text))
		return line != nil
	}))
	address := dsn(line[1]+":"+line[2], nil)
	address.User = url.UserPassword(line[3], line[4])
	c := connect(t, address)
	c.checkServes(t)
	c.exec(t, "CREATE TABLE t (n int); INSERT t VALUES (20), (22)")
	if got := c.number(t, "SELECT SUM(n) FROM t"); got != 42 {
		t.Errorf("the sum is %d", got)
	}
	check(t, demo.End(syscall.SIGINT, hangTimeout)) // Wine turns SIGINT into Ctrl-C
	check(t, demo.Wait())
}

func testVerify(t *testing.T, m *machine) {
	out := m.sluice(t, "verify", "--timeout", hangTimeout.String(), connectionString(startServer(t, sandbox.Options{})))
	checkContains(t, out, " 0 failed", "Session pooling:     safe\n", "Transaction pooling: safe\n")
}

func testUpgrade(t *testing.T, m *machine) {
	s := m.configuredSite(t, "upgrade")
	s.serve(t)
	before := s.connect(t, "before")
	checkContains(t, s.sluiceFails(t, "upgrade", "--dir", s.dir), "Windows")
	before.checkServes(t)
	s.connect(t, "after").checkServes(t)
	checkServesFreeTDS(t, s.ports.TDS)
}
