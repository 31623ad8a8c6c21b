package command

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// limit is max_connections in the configuration of the test nodes.
const limit = 5

// withAndWithoutRedis runs a test on a node that is not started yet. The node uses transaction
// pooling, and waits for its clients for longer than any test runs.
func withAndWithoutRedis(t *testing.T, test func(t *testing.T, p *program, port net.Addr)) {
	t.Helper()
	for name, alone := range map[string]bool{"alone": true, "redis": false} {
		t.Run(name, func(t *testing.T) {
			p, port := newLongDrainProgram(t, alone)
			test(t, p, port)
			p.checkPeak(limit)
		})
	}
}

func newLongDrainProgram(t *testing.T, alone bool) (*program, net.Addr) {
	t.Helper()
	p, port := newRestartableProgram(t, alone)
	edit(t, p.config, "proxy: {", "proxy: {pooling: transaction, queue_timeout: 5m, ")
	edit(t, p.config, "shutdown_timeout: 2s", fmt.Sprintf(
		"shutdown_timeout: 10m\npool: {server_keep_alive: 2s}\nadmin: {users: [{user: ops, password: %s, roles: [admin]}]}", nodetest.Password))
	return p, port
}

func (p *program) checkPeak(most int) {
	p.t.Helper()
	if st := p.server.Stats(); st.PeakConnections > most || st.PeakSessions > most {
		p.t.Errorf("the server had %d connections and %d sessions, the limit is %d", st.PeakConnections, st.PeakSessions, most)
	}
}

// status returns /health, which is empty if the node does not respond.
func (p *program) status() (h status.Health) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testwait.Timeout}
	if r, err := client.Get("http://" + p.health + "/health"); err == nil {
		_ = json.NewDecoder(r.Body).Decode(&h)
		_ = r.Body.Close()
	}
	return h
}

// tryUpgrade runs `sluice upgrade` inside the test process, not from the installed binary. It does not watch.
func (p *program) tryUpgrade(ctx context.Context, flags ...string) error {
	return run(ctx, append([]string{"upgrade", "--watch", "0", "--address", p.health}, flags...), io.Discard, io.Discard)
}

// upgrade upgrades the node, and returns the PID of the new serving process.
func (p *program) upgrade(flags ...string) int {
	p.t.Helper()
	if err := p.tryUpgrade(p.t.Context(), flags...); err != nil {
		p.t.Fatal(err)
	}
	return p.status().PID
}

// installBinary replaces the binary, as packages do.
func (p *program) installBinary(content []byte) {
	p.t.Helper()
	write(p.t, p.binary+".new", content)
	if err := os.Rename(p.binary+".new", p.binary); err != nil {
		p.t.Fatal(err)
	}
}

func (p *program) signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// stop shuts the node down through its main process, and checks that none of its processes remain.
func (p *program) stop() {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	if err := p.wait(); err != nil {
		p.t.Errorf("after SIGTERM: %v", err)
	}
	p.awaitNoProcess()
}

func (p *program) awaitNoProcess() {
	p.t.Helper()
	nodetest.Eventually(p.t, "all processes have exited", func() bool {
		nodes, guards := p.processes()
		return len(nodes)+len(guards) == 0
	})
}

func (p *program) awaitLog(text string) {
	p.t.Helper()
	nodetest.Eventually(p.t, "the log has "+text, func() bool {
		log, err := os.ReadFile(p.log)
		return err == nil && strings.Contains(string(log), text)
	})
}

func (p *program) awaitEndOfOverlap() {
	p.t.Helper()
	nodetest.Eventually(p.t, "the previous version has ended", func() bool { h := p.status(); return h.PID != 0 && !h.Upgrading })
}

// sluice runs a command of the installed binary, which must succeed.
func (p *program) sluice(args ...string) {
	p.t.Helper()
	if out, err := exec.Command(p.binary, args...).CombinedOutput(); err != nil {
		p.t.Fatalf("sluice %s: %v\n%s", args[0], err, out)
	}
}

// holder is a client that holds a server connection with an open transaction.
type holder struct {
	*sql.Tx
	db   *sql.DB
	spid int
}

func openTransactions(t *testing.T, port net.Addr, n int) []holder {
	t.Helper()
	var all []holder
	for range n {
		db := nodetest.Open(t, nodetest.DSN(port, "app1"))
		tx := nodetest.Begin(t, db)
		all = append(all, holder{tx, db, nodetest.One[int](t, tx, backendID)})
	}
	return all
}

// finish checks that each transaction is still open, commits it and disconnects.
func finish(t *testing.T, holders ...holder) {
	t.Helper()
	for _, h := range holders {
		if n := nodetest.One[int](t, h, "SELECT @@TRANCOUNT"); n != 1 {
			t.Errorf("@@TRANCOUNT is %d", n)
		}
		if err := h.Commit(); err != nil {
			t.Error(err)
		}
		nodetest.MustClose(t, h.db)
	}
}

// query connects and runs a query in the background.
func query(t *testing.T, port net.Addr) <-chan error {
	t.Helper()
	db, result := nodetest.Open(t, nodetest.DSN(port, "app1")), make(chan error, 1)
	go func() {
		_, err := db.ExecContext(t.Context(), "SELECT DB_NAME()")
		_ = db.Close()
		result <- err
	}()
	return result
}

func mustSucceed(t *testing.T, what string, result <-chan error) {
	t.Helper()
	nodetest.Eventually(t, what, func() bool { return len(result) > 0 })
	if err := <-result; err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// command runs a console command over HTTP, and returns its rows as text.
func (p *program) command(text string) (string, error) {
	r, err := http.NewRequest(http.MethodPost, "http://"+p.health+"/debug/console", strings.NewReader(text))
	if err != nil {
		return "", err
	}
	r.SetBasicAuth("ops", nodetest.Password)
	r.Close = true
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, body)
	}
	return string(body), err
}

func (p *program) mustCommand(text string) string {
	p.t.Helper()
	rows, err := p.command(text)
	if err != nil {
		p.t.Fatalf("%s: %v", text, err)
	}
	return rows
}

func (p *program) awaitWaiting() {
	p.t.Helper()
	nodetest.Eventually(p.t, "a client waits", func() bool { b := p.status().Buckets; return len(b) > 0 && b[0].Waiting > 0 })
}

// backendID returns the server's session ID, and not an alias. Its @@SPID makes a transaction keep the connection.
const backendID = "SELECT SESSION_ID() + 0 * @@SPID"
