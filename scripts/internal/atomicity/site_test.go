package atomicity

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/queryfault"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	poolSize     = 2 // without the connection that inspection reserves
	queueTimeout = 50 * time.Millisecond
)

var schema = []string{
	"CREATE TABLE entries (id int IDENTITY PRIMARY KEY, account int, amount int)",
	"CREATE INDEX by_account ON entries (account)",
	"CREATE TABLE rates (id int PRIMARY KEY)",
	"INSERT rates VALUES (1)",
	"CREATE PROCEDURE post @amount int, @account int AS " + update,
}

// settings are the node's settings that differ between runs.
type settings struct {
	ignoresErrors, inspects bool
	limit                   time.Duration      // of extended waits; 0: no fault is meant to reach it
	script                  *queryfault.Script // if not nil, the site runs only this script
}

// A site is a node with its own relay and database. It runs one program at a time.
type site struct {
	settings
	t        *testing.T
	server   server
	node     *rig.Launcher
	relay    *relay
	auditor  *tdstest.Client // connected directly to the server
	accounts int             // the number of accounts in use
	seen     *coverage
	trace    trace
	releases atomic.Int64 // transactions that the server has rolled back for a release

	mistakes       []mistake
	outlastedLimit bool
}

func startSite(t *testing.T, binary string, with settings, seen *coverage) *site {
	s := &site{t: t, settings: with, seen: seen}
	if *external {
		s.server = externalServer(t, &s.releases)
	} else {
		s.server = embeddedServer(t, &s.releases, s.script != nil && s.script.HidesCode)
	}
	var err error
	s.auditor, err = s.server.connect(s.server.address, tds.V74)
	must(t, err)
	t.Cleanup(func() { _ = s.auditor.Close() })
	for _, text := range slices.Concat(schema, opaqueProcedures) {
		s.direct(text)
	}
	if s.script != nil {
		for _, text := range queryfault.Schema() {
			s.direct(text)
		}
	}
	s.relay = startRelay(t, s.server.address, &s.trace)
	s.mistakes = s.prepareMistakes()
	s.startNode(binary)
	return s
}

// ports serves all sites, because each picker reserves one of the machine's few blocks of ports.
var ports struct {
	sync.Mutex
	rig.PortPicker
}

func (s *site) startNode(binary string) {
	t := s.t
	var err error
	dir := t.TempDir()
	ports.Lock()
	s.node, err = ports.Launcher(binary, dir, "node")
	ports.Unlock()
	must(t, err)
	s.node.Settings.Add(rig.Settings{
		"proxy.pooling": "transaction", "proxy.queue_timeout": queueTimeout.String(), "pool.server_keep_alive": "1s",
		"tls.mode": "off", "backend_tls.mode": "off", "limits.state_dir": s.node.Dir,
	})
	bucket := rig.Settings{
		"id": "main", "host": "127.0.0.1", "port": s.relay.port(), "database": s.server.database,
		"max_connections": poolSize, "username": s.server.user, "password": s.server.password,
	}
	if s.ignoresErrors {
		bucket["ignores_errors"] = true
	}
	if s.inspects {
		s.node.Settings["pool.inspect_transactions"] = true
		bucket["max_connections"] = poolSize + 1
	}
	if s.script != nil {
		s.configureForScript(bucket)
	}
	s.node.Buckets = []rig.Settings{bucket}
	process, err := s.node.Launch(t.Context())
	if err != nil && *sluice != "" && strings.Contains(err.Error(), "inspect_transactions") {
		t.Skip("this release has no pool.inspect_transactions")
	}
	if err != nil && *sluice != "" && strings.Contains(err.Error(), "ignores_errors") {
		t.Log("this release has no ignores_errors; the programs ignore errors all the same")
		delete(bucket, "ignores_errors")
		process, err = s.node.Launch(t.Context())
	}
	must(t, err)
	t.Cleanup(func() { must(t, process.End(syscall.SIGTERM, testwait.Timeout)) })
}

func (s *site) connect(v tds.Version) (*tdstest.Client, error) {
	return s.server.connect(s.node.Addr(s.node.Ports.TDS), v)
}

func (s *site) console(command string) {
	s.trace.add("operator: %s", command)
	err := rig.Console(s.t.Context(), s.node.Addr(s.node.Ports.Health), "", command)
	// A pause is in force even if the program's transaction keeps it from completing.
	if err != nil && !strings.Contains(err.Error(), "the pause is not complete") {
		s.t.Fatalf("%s: %v", command, err)
	}
}

func (s *site) upgradeNode() {
	s.trace.add("operator: sluice upgrade")
	n := s.node
	args := []string{n.Binary, "upgrade", "--address", n.Addr(n.Ports.Health)}
	if help, _ := exec.CommandContext(s.t.Context(), n.Binary, "upgrade", "--help").Output(); strings.Contains(string(help), "--watch") {
		args = append(args, "--watch", "0", "--keep-clients=false") // an older build lacks these flags
	}
	command, err := rig.StartProcess("upgrade", filepath.Join(n.Dir, "upgrade.log"), args)
	must(s.t, err)
	if err := command.Wait(); err != nil {
		s.t.Fatalf("sluice upgrade: %v\n%s\n%s", err, command.Tail(), s.trace.take())
	}
}

// direct runs a batch on the server, bypassing the node.
func (s *site) direct(text string) tdstest.Response {
	r, err := query(s.auditor, text)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", text, err, s.trace.take())
	}
	return r
}

// openAccounts creates n consecutive accounts with a balance of 0, and returns the first.
func (s *site) openAccounts(n int) int {
	var rows []string
	for range n {
		rows = append(rows, fmt.Sprintf("(%d, 0)", s.accounts))
		s.accounts++
	}
	s.direct("INSERT entries (account, amount) VALUES " + strings.Join(rows, ", "))
	return s.accounts - n
}

// balances returns the committed balances of n consecutive accounts, separated by spaces.
func (s *site) balances(first, n int) string {
	r := s.direct(fmt.Sprintf("SELECT CAST(SUM(amount) AS nvarchar(12)) FROM entries WHERE account BETWEEN %d AND %d GROUP BY account ORDER BY account", first, first+n-1))
	values, err := tds.Texts(r.Message.Payload, tds.V74, false)
	must(s.t, err)
	return strings.Join(values, " ")
}

// A trace has the events of one program, for the report of a failure. It is safe for concurrent use.
type trace struct {
	mu    sync.Mutex
	lines []string
}

func (t *trace) add(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, fmt.Sprintf("%s %.200s", time.Now().Format("05.000"), fmt.Sprintf(format, args...)))
}

// take returns the events and forgets them.
func (t *trace) take() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := strings.Join(t.lines, "\n")
	t.lines = nil
	return text
}
