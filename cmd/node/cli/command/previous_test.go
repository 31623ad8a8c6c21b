package command

import (
	"database/sql"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

// pinnedClient returns a client with a temporary table, which an upgrade must leave in the previous process.
func pinnedClient(t *testing.T, port net.Addr, options ...string) *sql.Conn {
	t.Helper()
	c := nodetest.Conn(t, nodetest.DSN(port, "app1", options...))
	if _, err := c.ExecContext(t.Context(), "CREATE TABLE #cart (n int)"+nodetest.KeepingPin); err != nil {
		t.Fatal(err)
	}
	return c
}

func useCart(t *testing.T, c *sql.Conn) error {
	_, err := c.ExecContext(t.Context(), "INSERT #cart VALUES (1)")
	return err
}

// output runs a command against the node, and returns its output and its error.
func (p *program) output(args ...string) string {
	var out strings.Builder
	if args[0] == "upgrade" && !slices.Contains(args, "--watch") { // watch only briefly; a crash still fails the command
		args = append(args, "--watch", "1ms")
	}
	err := run(p.t.Context(), append(args, "--address", p.health), &out, io.Discard)
	return fmt.Sprint(out.String(), "error: ", err)
}

func wantMatch(t *testing.T, got any, pattern string) {
	t.Helper()
	if !regexp.MustCompile("(?s)" + pattern).MatchString(fmt.Sprint(got)) {
		t.Errorf("no %q in:\n%v", pattern, got)
	}
}

func TestProgramKeepsClientsInThePreviousProcess(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		edit(t, p.config, "shutdown_timeout: 10m", "shutdown_timeout: 1s")
		p.start()
		old := pinnedClient(t, port, "app name", "till")
		wantMatch(t, p.output("upgrade", "--keep-clients"), "stay connected.*error: <nil>")
		middle := pinnedClient(t, port)
		wantMatch(t, p.output("upgrade", "--keep-clients"), "stay connected.*error: <nil>")
		young := pinnedClient(t, port)

		// This refusal takes longer than a drain would.
		wantMatch(t, p.output("upgrade"), "would drain 1 client that an earlier upgrade left")
		wantMatch(t, useCart(t, old), "<nil>")
		nodetest.Eventually(t, "the status is ok, and lists the client", func() bool {
			return regexp.MustCompile(`(?s)previous process.*till.*error: <nil>`).MatchString(p.output("status", "--json"))
		})
		wantMatch(t, p.mustCommand("SHOW PREVIOUS"), "till")
		wantMatch(t, p.mustCommand("SHOW PINS"), "#cart.*#cart.*till")
		wantMatch(t, p.mustCommand("SHOW PROCESSES"), "serving.*previous.*previous")
		if got := strings.Count(p.mustCommand("FLEET SHOW CLIENTS"), "till"); got != 1 {
			t.Errorf("FLEET SHOW CLIENTS lists the client %d times", got)
		}
		edit(t, p.config, "queue_timeout: 5m", "queue_timeout: 77m")
		p.mustCommand("RELOAD")
		if rows := p.mustCommand("FLEET SHOW CONFIG"); len(regexp.MustCompile(`proxy.queue_timeout\W+(value\W+)?(77m|1h17m)`).FindAllString(rows, -1)) != 3 {
			t.Errorf("RELOAD has not reached all processes:\n%s", rows)
		}

		wantMatch(t, p.output("upgrade", "--keep-clients=false"), "cannot keep.*drains 1 client that an earlier upgrade left.*error: <nil>")
		if useCart(t, old) == nil {
			t.Error("the client of the oldest process is still served")
		}
		wantMatch(t, useCart(t, middle), "<nil>")
		wantMatch(t, useCart(t, young), "<nil>")
		p.stop()
	})
}

func TestProgramUpgradeDrainsOnlyWhomItMust(t *testing.T) {
	t.Parallel()
	p, port := newLongDrainProgram(t, true)
	edit(t, p.config, "shutdown_timeout: 10m", "shutdown_timeout: 1s\ntls: {mode: optional}")
	p.start()
	encrypt := []string{"encrypt", "true", "TrustServerCertificate", "true", "app name", "till"}
	plain, encrypted := pinnedClient(t, port, "encrypt", "disable"), pinnedClient(t, port, encrypt...)
	edit(t, p.config, "tls: {mode: optional}", "tls: {mode: required}")
	wantMatch(t, p.output("upgrade"), "would drain 1 client that the new configuration refuses .tls.mode")
	wantMatch(t, useCart(t, plain), "<nil>")
	wantMatch(t, p.output("upgrade", "--keep-clients=false"), "cannot keep.*drains 1 client that the new configuration refuses.*error: <nil>")
	nodetest.Eventually(t, "the unencrypted client is disconnected", func() bool { return useCart(t, plain) != nil })
	wantMatch(t, useCart(t, encrypted), "<nil>")
	wantMatch(t, p.mustCommand("KILL WHERE app = 'till'"), "clients killed: 1")
	_ = useCart(t, encrypted) // receives the error that explains the disconnect
	p.awaitEndOfOverlap()

	encrypted = pinnedClient(t, port, encrypt...)
	wantMatch(t, p.output("upgrade", "--drain"), "drains in the background.*drains \\d clients?, because --drain.*error: <nil>")
	p.awaitEndOfOverlap()
	if useCart(t, encrypted) == nil {
		t.Error("--drain has kept a client")
	}
	p.stop()
}

func TestProgramUpgradeLetsAFormerServerOnlyFinishTransactions(t *testing.T) {
	t.Parallel()
	p, port := newLongDrainProgram(t, true)
	p.start()
	idle, working := pinnedClient(t, port), pinnedClient(t, port)
	tx := nodetest.Begin(t, working)
	write := func() {
		if _, err := tx.ExecContext(t.Context(), "INSERT #cart VALUES (1)"); err != nil {
			t.Fatal(err)
		}
	}
	write()
	edit(t, p.config, portOf(p.server), portOf(nodetest.Server(t, sandbox.Options{})))
	wantMatch(t, p.output("upgrade", "--keep-clients=false"), "drains up to 2 clients.*error: <nil>")
	wantMatch(t, nodetest.SQLErrors(useCart(t, idle)), "50036")
	write()
	wantMatch(t, tx.Commit(), "<nil>")
	wantMatch(t, nodetest.SQLErrors(useCart(t, working)), "50036")
	p.awaitEndOfOverlap()
	p.stop()
}

func TestProgramUpgradeEndsConnectionsToAFormerServer(t *testing.T) {
	t.Parallel()
	p, port := newLongDrainProgram(t, true)
	edit(t, p.config, "shutdown_timeout: 10m", "shutdown_timeout: 1s")
	p.start()
	here, there := portOf(p.server), portOf(nodetest.Server(t, sandbox.Options{}))
	pinned := pinnedClient(t, port)
	edit(t, p.config, here, there)
	wantMatch(t, p.output("upgrade"), "would drain up to 1 client with a connection to a former server")
	wantMatch(t, p.output("upgrade", "--keep-clients=false"), "drains up to 1 client.*error: <nil>")
	p.awaitEndOfOverlap()
	if useCart(t, pinned) == nil {
		t.Error("the client still writes to the former server")
	}

	// Neither a reload nor an upgrade that cannot open a port disconnects anyone.
	pinned = pinnedClient(t, port)
	p.upgrade()
	edit(t, p.config, there, here)
	wantMatch(t, p.mustCommand("RELOAD"), "connections to the previous server")
	wantMatch(t, p.output("status"), "still hold connections to its former server")
	edit(t, p.config, "metrics_port: 0", fmt.Sprint("metrics_port: ", nodetest.Bucket("", p.server, 1).Port))
	wantMatch(t, p.output("upgrade"), "another program uses the port")
	edit(t, p.config, here, there) // the client may not begin new work on a former server
	p.mustCommand("RELOAD")
	wantMatch(t, useCart(t, pinned), "<nil>")
	p.stop()
}

func portOf(s *sandbox.Server) string { return fmt.Sprint(" port: ", nodetest.Bucket("", s, 1).Port) }

// The new version reads a file of its own here, as if it knew keys that the previous one rejects.
func TestProgramHoldsClientsWhoseRoutesAreOutOfDate(t *testing.T) {
	t.Parallel()
	p, port := newLongDrainProgram(t, true)
	edit(t, p.config, "shutdown_timeout", "confirm_redirects: false\nshutdown_timeout") // otherwise such an upgrade is refused
	p.start()
	old := pinnedClient(t, port)
	newer := p.readNewerConfig()
	edit(t, p.config, "shutdown_timeout", "key_of_the_future: 1\nshutdown_timeout")
	wantMatch(t, p.output("upgrade"), "previous process cannot apply.*key_of_the_future.*error: <nil>")
	wantMatch(t, useCart(t, old), "<nil>")

	here, there := portOf(p.server), portOf(nodetest.Server(t, sandbox.Options{}))
	edit(t, newer, here, there)
	wantMatch(t, p.mustCommand("RELOAD"), "previous process cannot apply")
	held := make(chan error, 1)
	go func() { held <- useCart(t, old) }()
	nodetest.Eventually(t, "the client is held", func() bool { return strings.Contains(p.mustCommand("SHOW PREVIOUS"), "operator: RESUME") })
	wantMatch(t, p.output("status", "--json"), "degraded.*clients that are held")
	wantMatch(t, p.mustCommand("SHOW HEALTH"), "clients that are held")
	edit(t, newer, there, here)
	p.mustCommand("RELOAD")
	mustSucceed(t, "the client continues", held)
	p.mustCommand("KILL WHERE database = 'app1'")
	_ = useCart(t, old) // receives the error that explains the disconnect
	p.stop()
}

// readNewerConfig installs a version that reads a copy of the configuration, and returns the copy's path.
func (p *program) readNewerConfig() string {
	p.t.Helper()
	text, err := os.ReadFile(p.config)
	if err == nil {
		err = os.Link(p.binary, p.binary+".good")
	}
	if err != nil {
		p.t.Fatal(err)
	}
	newer := p.config + ".newer.yaml"
	write(p.t, newer, text)
	p.installBinary(fmt.Appendf(nil, "#!/bin/sh\nexec %s.good \"$1\" --config %s\n", p.binary, newer))
	return newer
}
