package command

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/releasetest"
)

func TestProgramIsUpgradedFromAnEarlierReleaseAndRolledBack(t *testing.T) {
	t.Parallel()
	for _, r := range releasetest.All() {
		t.Run(r.Version, func(t *testing.T) {
			t.Parallel()
			path, _ := r.Build(t)
			earlier, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			current, err := builtProgram()
			if err != nil {
				t.Fatal(err)
			}
			withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
				p.installBinary(earlier)
				p.start()
				upgradesKeepClients(t, p, port, current, earlier)
				tablesOutlastVersions(t, p, port, current, earlier)
				upgradesOverlap(t, p, port, current, earlier)
				pausesOutlastRestarts(t, p, current, earlier)
				movesOutlastRollbacks(t, p, current, earlier)
				p.stop()
			})
		})
	}
}

// upgradesOverlap upgrades to each binary in turn. The new
// process must serve clients while the old one still has an open transaction. It must also inherit the
// old process's pauses.
func upgradesOverlap(t *testing.T, p *program, port net.Addr, binaries ...[]byte) {
	clients := startReconnectingClients(t, port)
	for _, binary := range binaries {
		p.mustCommand("PAUSE USER reports")
		previous, held := p.status().PID, openTransactions(t, port, 1)
		p.installBinary(binary)
		if pid := p.upgrade("--keep-clients=false"); pid == previous || !runs(t, pid, p.binary) {
			t.Errorf("process %d serves, and is not a new one of the installed binary", pid)
		}
		mustSucceed(t, "a client is served during the overlap", query(t, port))
		wantPause(t, p, "reports")
		p.mustCommand("RELOAD")
		finish(t, held...)
		p.awaitEndOfOverlap()
		nodetest.Eventually(t, "the previous version has left the ledger", func() bool {
			_, err := p.command("RESUME USER reports")
			return err == nil
		})
	}
	clients.end()
}

// upgradesKeepClients upgrades to each binary in turn, under busy and idle clients that never reconnect.
func upgradesKeepClients(t *testing.T, p *program, port net.Addr, binaries ...[]byte) {
	var clients []*resident
	for id, encrypt := range []string{"disable", "true", "false", "true"} {
		clients = append(clients, newResident(t, port, id, encrypt))
	}
	if _, err := clients[0].ExecContext(t.Context(), "CREATE TABLE writes (client int, setting int)"); err != nil {
		t.Fatal(err)
	}
	for _, binary := range binaries {
		p.installBinary(binary)
		p.upgradeWhileWriting(clients[:2]...)
	}
	for _, r := range clients {
		r.check(t)
		nodetest.MustClose(t, r)
		nodetest.MustClose(t, r.db)
	}
}

// Each binary reads the pauses that the previous one has stored, in Redis or in a file.
func pausesOutlastRestarts(t *testing.T, p *program, binaries ...[]byte) {
	for _, binary := range binaries {
		p.mustCommand("PAUSE DATABASE shop")
		p.stop()
		p.installBinary(binary)
		p.start()
		wantPause(t, p, "shop")
		p.mustCommand("RESUME DATABASE shop FORCE")
	}
}

// movesOutlastRollbacks records so many moves that some are only in the journal. The earlier release
// must find them all, and the current one must find the move that the earlier release adds.
func movesOutlastRollbacks(t *testing.T, p *program, current, earlier []byte) {
	want := p.status().Moves.Recorded
	restart := func(binary []byte) {
		t.Helper()
		p.stop()
		p.installBinary(binary)
		p.start()
		if got := p.status().Moves.Recorded; got != want {
			t.Errorf("%d moves are recorded, want %d", got, want)
		}
	}
	move := func(count int) {
		var names []string
		for range count {
			want++
			names = append(names, fmt.Sprint("moved", want))
		}
		p.mustCommand(fmt.Sprintf("PAUSE DATABASE %[1]s FORCE; RESUME DATABASE %[1]s TO [bucket-001] FORCE", strings.Join(names, ", ")))
	}
	restart(current)
	for range 6 {
		move(256)
	}
	restart(earlier)
	move(1)
	restart(current)
}

func wantPause(t *testing.T, p *program, name string) {
	t.Helper()
	if rows := p.mustCommand("SHOW PAUSES"); !strings.Contains(rows, name) {
		t.Errorf("%s is not paused:\n%s", name, rows)
	}
}
