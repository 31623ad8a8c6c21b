package command

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// pilotPage runs the commands of docs/pilot.md in their order.
type pilotPage struct {
	operator
	text     string
	commands []string // those that have not run yet
}

// codeLines returns the lines of a page's code blocks in a language, with continued lines joined.
func codeLines(page, language string) (lines []string) {
	for _, block := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(page, -1) {
		for line := range strings.Lines(strings.ReplaceAll(strings.TrimSpace(block[1]), "\\\n", "")) {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

// next returns the arguments of the page's next command, which must have the given beginning.
func (p *pilotPage) next(beginning string) (args []string) {
	p.t.Helper()
	if p.t.Failed() || len(p.commands) == 0 || !strings.HasPrefix(p.commands[0], beginning) {
		p.t.Fatalf("stopped before %q; the page continues with %q", beginning, p.commands)
	}
	for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(p.commands[0], -1)[1:] {
		args = append(args, strings.ReplaceAll(word, "'", ""))
	}
	p.commands = p.commands[1:]
	return args
}

// quoted returns a text that the page must have as code.
func (p *pilotPage) quoted(text string) string {
	p.t.Helper()
	expectText(p.t, "docs/pilot.md", p.text, "`"+text+"`")
	return text
}

// installSingleNode installs this test binary as sluice, with the files in the operator's directory and local ports.
func installSingleNode(o operator) (p *program, clients net.Addr) {
	o.t.Helper()
	self, err := os.Executable()
	if err != nil {
		o.t.Fatal(err)
	}
	port, health := nodetest.Port(o.t), nodetest.Port(o.t)
	p = &program{
		t: o.t, binary: filepath.Join(o.dir, "sluice"), log: filepath.Join(o.dir, "log"), health: fmt.Sprint("127.0.0.1:", health),
		flags: []string{"--buckets", filepath.Join(o.dir, "buckets.yaml")},
		config: o.write("proxy.yaml", fmt.Sprintf(
			"proxy: {listen_addr: 127.0.0.1, admin_addr: 127.0.0.1, listen_port: %d, health_check_port: %d, metrics_port: 0}\nlimits: {state_dir: %q}", port, health, o.dir)),
	}
	if err := os.Symlink(self, p.binary); err != nil {
		o.t.Fatal(err)
	}
	return p, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}
}

// loginOnlyEncryption are the options of a program that supports TLS, but does not request encryption.
var loginOnlyEncryption = []string{"encrypt", "false", "TrustServerCertificate", "true"}

// The test takes the place of systemd.
func TestProgramFollowsThePilot(t *testing.T) {
	server := nodetest.Server(t, sandbox.Options{Encryption: sandbox.EncryptionRequired})
	p := &pilotPage{operator: operator{t, t.TempDir()}}
	p.text = strings.NewReplacer("sql1", strings.Replace(server.Addr().String(), ":", ",", 1), "'...'", "'"+bucketPassword+"'", "/etc/sluice", p.dir).
		Replace(fileText(t, repositoryRoot, "docs/pilot.md"))
	p.commands = codeLines(p.text, "sh")
	node, address := installSingleNode(p.operator)
	buckets := filepath.Join(p.dir, "buckets.yaml")

	t.Log("prepare the server")
	admin := nodetest.Conn(t, nodetest.DSN(server.Addr(), "app1", loginOnlyEncryption...))
	grants := strings.Join(codeLines(p.text, "sql"), "\n")
	if !strings.HasSuffix(grants, "USE master;") {
		t.Error("the last script stays in the scratch database, so its session cannot drop it")
	}
	for _, batch := range append(strings.Split(grants, "\nGO\n"), "USE app1", p.quoted("GRANT VIEW DEFINITION TO app"),
		"CREATE TABLE orders (alias varchar(40))", "CREATE PROCEDURE search @order varchar(9) AS EXEC ('SELECT COUNT(*) FROM orders ORDER BY ' + @order)") {
		if _, err := admin.ExecContext(t.Context(), batch); err != nil {
			t.Fatal(batch, err)
		}
	}
	variable, password, _ := strings.Cut(p.next("export")[0], "=")
	t.Setenv(variable, password)
	var verdict strings.Builder
	if err := run(t.Context(), p.next("sluice verify"), &verdict, &verdict); err != nil || !regexp.MustCompile(`Inspection: +safe.*\nCheck head-blocker: +passed`).MatchString(verdict.String()) {
		t.Fatal(err, &verdict)
	}

	t.Log("observe a sample")
	out, _ := p.try(p.next("sluice init")...)
	printed := strings.NewReplacer("[", "", "]", "", "'...'", "'"+bucketPassword+"'").Replace(out)
	for statement := range strings.Lines(grants) {
		expectText(t, "the output of init", printed, statement)
	}
	expectText(t, "the output of init", out, "verify --bucket bucket-001 --scratch-database sluice_scratch")
	p.do(0, p.next("sluice check"), "bucket bucket-001: ok", "warning: "+p.quoted("SQL Server forces encryption"))
	p.next("systemctl enable")
	node.start()
	p.expect(0, p.next("sluice status"), "OK", "observe")
	sample := &site{t: t, server: server, alias: "node.example.test", options: loginOnlyEncryption}
	sample.restartPrograms(address)
	sample.workForAReport()
	p.expect(0, p.next("sluice report"), p.quoted("Ready for transaction pooling"), "pooling: transaction")

	t.Log("enable pooling")
	edit(t, buckets, "inspect_transactions: false", p.quoted("inspect_transactions: true"))
	edit(t, buckets, "pooling: observe", p.quoted("pooling: transaction"))
	reload := p.next("sluice reload")
	p.do(0, reload, "pooling")
	sample.restartPrograms(address)
	sample.workForAReport()
	p.expect(0, p.next("sluice status"), "OK", "transaction")
	report := p.next("sluice report")
	var lowLimit string
	nodetest.Eventually(t, "the report recommends a limit", func() bool {
		sample.write()
		out, _ := p.try(report...)
		lowLimit = regexp.MustCompile(`max_connections: \d\d?\b`).FindString(out)
		return lowLimit != ""
	})
	edit(t, buckets, "max_connections: 120", lowLimit)
	p.do(0, reload, "max_connections")
	sample.write()
	browseWithoutCommits(t, address, 100)

	t.Log("go back")
	p.expect(0, []string{"status"}, fmt.Sprintf(", %d clients", programsPerSite))
	edit(t, buckets, lowLimit, p.quoted("max_connections: 120"))
	edit(t, buckets, "pooling: transaction", p.quoted("pooling: session"))
	p.do(0, reload, "pooling")
	nodetest.Eventually(t, "each program has its own connection", func() bool {
		spids := sample.write()
		return slices.Equal(spids, sample.write()) && len(slices.Compact(slices.Sorted(slices.Values(spids)))) == programsPerSite
	})
	sample.restartPrograms(server.Addr())
	p.expect(0, p.next("sluice status"), ", 0 clients")
	p.next("systemctl disable")
	node.stop()
	sample.write()
	sample.checkRows()
	if len(p.commands) > 0 {
		t.Errorf("these commands did not run: %q", p.commands)
	}
}

// browseWithoutCommits lets programs with autocommit off run dynamic SQL, and closes them after the last is served.
// Only inspection lets them share connections.
func browseWithoutCommits(t *testing.T, node net.Addr, programs int) {
	t.Helper()
	db := (&site{t: t, alias: "node.example.test", target: node, options: loginOnlyEncryption}).open()
	defer nodetest.MustClose(t, db)
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	for i := range programs {
		c, err := db.Conn(ctx)
		if err != nil {
			t.Fatal(err)
		}
		defer nodetest.MustClose(t, c)
		for _, batch := range []string{"SET IMPLICIT_TRANSACTIONS ON", "EXEC search '1'"} {
			if _, err := c.ExecContext(ctx, batch); err != nil {
				t.Fatalf("program %d: %v", i, err)
			}
		}
	}
}
