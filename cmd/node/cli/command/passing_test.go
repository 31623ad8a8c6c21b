package command

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// resident is a client that never reconnects. Its LOCK_TIMEOUT is its id.
type resident struct {
	*sql.Conn
	db        *sql.DB
	id        int
	confirmed int // its writes that have succeeded
}

// newResident connects with go-mssqldb's setting for encryption, in which "false" means only the login.
func newResident(t *testing.T, port net.Addr, id int, encrypt string) *resident {
	t.Helper()
	db := nodetest.Open(t, nodetest.DSN(port, "app1", "encrypt", encrypt, "TrustServerCertificate", "true"))
	c, err := db.Conn(t.Context())
	if err == nil {
		_, err = c.ExecContext(t.Context(), fmt.Sprint("SET LOCK_TIMEOUT ", 600000+id))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &resident{Conn: c, db: db, id: 600000 + id}
}

func (r *resident) write() error {
	_, err := r.ExecContext(context.Background(), "INSERT writes VALUES (@p1, @@LOCK_TIMEOUT)", r.id)
	if err == nil {
		r.confirmed++
	}
	return err
}

// check verifies that the client is served, and that each of its writes ran once, with its own settings.
func (r *resident) check(t *testing.T) {
	t.Helper()
	if err := r.write(); err != nil {
		t.Fatalf("client %d: %v", r.id, err)
	}
	all := nodetest.One[int](t, r, "SELECT COUNT(*) FROM writes WHERE client = @p1", r.id)
	foreign := nodetest.One[int](t, r, "SELECT COUNT(*) FROM writes WHERE client <> setting")
	if all != r.confirmed || foreign > 0 {
		t.Errorf("client %d has %d rows for %d writes; %d rows have another client's setting", r.id, all, r.confirmed, foreign)
	}
}

func startWithResident(t *testing.T, p *program, port net.Addr) (r *resident, metricsPort int) {
	t.Helper()
	edit(t, p.config, "shutdown_timeout:", "log: {level: debug}\nshutdown_timeout:")
	metricsPort = nodetest.Port(t)
	edit(t, p.config, "metrics_port: 0", fmt.Sprint("metrics_port: ", metricsPort))
	p.start()
	r = newResident(t, port, 0, "disable")
	if _, err := r.ExecContext(t.Context(), "CREATE TABLE writes (client int, setting int)"); err != nil {
		t.Fatal(err)
	}
	return r, metricsPort
}

// upgradeWhileWriting upgrades the node, and waits until all clients have passed.
func (p *program) upgradeWhileWriting(busy ...*resident) (pid int) {
	p.t.Helper()
	var writers sync.WaitGroup
	defer writers.Wait()
	ctx, stop := context.WithCancel(p.t.Context())
	defer stop()
	for _, r := range busy {
		writers.Go(func() {
			for ctx.Err() == nil {
				if err := r.write(); err != nil {
					p.t.Errorf("client %d: %v", r.id, err)
					return
				}
			}
		})
	}
	pid = p.upgrade()
	p.awaitEndOfOverlap()
	return pid
}

func (p *program) awaitMetric(port int, line string) {
	p.t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	nodetest.Eventually(p.t, "the metrics have "+line, func() bool {
		r, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d/metrics", port))
		if err != nil {
			return false
		}
		defer r.Body.Close()
		page, _ := io.ReadAll(r.Body)
		return strings.Contains(string(page), line+"\n")
	})
}

func (p *program) awaitExitOf(pid int) {
	p.t.Helper()
	nodetest.Eventually(p.t, fmt.Sprint("process ", pid, " has exited"), func() bool {
		nodes, _ := p.processes()
		return !slices.Contains(nodes, pid)
	})
}

// checkNoPasswordInFiles searches the log and the state directory, also for UTF-16.
func (p *program) checkNoPasswordInFiles() {
	p.t.Helper()
	err := filepath.WalkDir(filepath.Dir(p.log), func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || path == p.config || path == p.binary {
			return err
		}
		b, err := os.ReadFile(path)
		if bytes.Contains(bytes.ReplaceAll(b, []byte{0}, nil), []byte(nodetest.Password)) {
			p.t.Errorf("%s contains the password", path)
		}
		return err
	})
	if err != nil {
		p.t.Error(err)
	}
}

func TestProgramPassesItsClientsThroughUpgrades(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		plain, metrics := startWithResident(t, p, port)
		clients := []*resident{plain, newResident(t, port, 1, "true"), newResident(t, port, 2, "false"), newResident(t, port, 3, "true")}
		second := p.upgradeWhileWriting(clients[:2]...)
		late := newResident(t, port, 4, "true")
		p.upgradeWhileWriting(clients[:2]...)
		p.awaitMetric(metrics, `proxy_upgrade_clients_total{result="passed"} 5`)
		p.awaitMetric(metrics, "proxy_clients_relayed 3")
		if list := p.mustCommand("SHOW PROCESSES"); strings.Count(list, "relay") != 2 || !strings.Contains(list, fmt.Sprint(second)) {
			t.Errorf("the two relays are not listed: %s", list)
		}
		late.check(t)
		nodetest.MustClose(t, late)
		nodetest.MustClose(t, late.db)
		p.awaitExitOf(second)
		for _, r := range clients {
			r.check(t)
		}
		p.stop()
		p.checkNoPasswordInFiles()
	})
}

func TestProgramLosesOnlyTheClientsOfAKilledRelay(t *testing.T) {
	t.Parallel()
	p, port := newLongDrainProgram(t, true)
	plain, metrics := startWithResident(t, p, port)
	second := p.upgradeWhileWriting()
	lost := newResident(t, port, 1, "true")
	third := p.upgradeWhileWriting()
	kept := newResident(t, port, 2, "true")
	serving := p.upgradeWhileWriting()
	if err := syscall.Kill(third, syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	p.kill(second)
	p.awaitMetric(metrics, "proxy_clients_relayed 1")
	if lost.write() == nil {
		t.Error("a client has outlived its relay")
	}
	plain.check(t)
	kept.check(t)

	p.kill(serving)
	if p.wait() == nil {
		t.Error("the main process does not report the crash")
	}
	p.awaitNoProcess()
	p.checkPeak(limit)
}

// This test follows "Rename a bucket" in docs/fleet.md. The process with the pooled clients has no pinned client, so
// none of its connections is in use for long.
func TestProgramKeepsItsClientsWhenABucketIsRenamed(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		idle, _ := startWithResident(t, p, port)
		busy := []*resident{newResident(t, port, 1, "disable"), newResident(t, port, 2, "true")}
		edit(t, p.config, "id: bucket-001", "id: second, former_id: bucket-001")
		p.upgradeWhileWriting(busy...)

		pinned := pinnedClient(t, port)
		wantMatch(t, p.output("upgrade", "--keep-clients"), "stay connected.*error: <nil>")
		edit(t, p.config, "id: second", "id: third")
		wantMatch(t, p.output("upgrade", "--keep-clients"), "stay connected.*error: <nil>")
		for _, r := range append(busy, idle) {
			r.check(t)
		}
		wantMatch(t, useCart(t, pinned), "<nil>")
		wantMatch(t, p.mustCommand("SHOW PREVIOUS"), "#cart")

		_, err := pinned.ExecContext(t.Context(), "DROP TABLE #cart")
		wantMatch(t, err, "<nil>")
		p.awaitEndOfOverlap()
		wantMatch(t, nodetest.One[int](t, pinned, "SELECT 1"), "^1$")
		p.stop()
	})
}
