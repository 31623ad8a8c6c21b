package command

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// The tests in this file follow the numbered steps of docs/operations.md and docs/fleet.md.

func TestProgramOperations(t *testing.T) {
	t.Parallel()
	p, port := newLongDrainProgram(t, false)
	p.start()
	has := func(command, want string) {
		t.Helper()
		if rows := p.mustCommand(command); !strings.Contains(rows, want) {
			t.Errorf("%s has no %q:\n%s", command, want, rows)
		}
	}

	// Procedure "Reload the configuration".
	edit(t, p.config, "queue_timeout: 5m", "queue_timeout: 7m")
	p.sluice("check", "--config", p.config)
	p.mustCommand("FLEET RELOAD")
	has("SHOW CONFIG", "7m")

	// Procedure "Upgrade".
	install(t, p.binary)
	p.sluice("check", "--connect", "--config", p.config)
	p.sluice("upgrade", "--keep-clients", "--address", p.health)
	has("SHOW VERSION", "Sluice")
	p.awaitEndOfOverlap()

	// Procedure "Pause a bucket".
	mustSucceed(t, "a client is served", query(t, port))
	nodetest.Eventually(t, "the old version has left the ledger", func() bool {
		_, err := p.command("FLEET PAUSE bucket-001 10")
		return err == nil
	})
	nodetest.Eventually(t, "the server has no connections", func() bool { return p.server.Stats().Connections == 0 })
	held := query(t, port)
	p.awaitWaiting()
	p.mustCommand("FLEET RESUME bucket-001")
	mustSucceed(t, "the held client is served", held)

	// Procedure "Find and kill a blocker".
	clients := openTransactions(t, port, 2)
	blocker, bystander := clients[0], clients[1]
	has("SHOW BACKENDS", fmt.Sprint(blocker.spid))
	where := fmt.Sprintf("WHERE bucket = 'bucket-001' AND spid = %d", blocker.spid)
	has("FLEET SHOW CLIENTS "+where, "node-1")
	p.mustCommand("FLEET KILL " + where + " AND user = 'sa'")
	nodetest.Eventually(t, "the blocker's transaction is rolled back", func() bool { return p.status().Buckets[0].InUse == 1 })
	if err := blocker.Commit(); nodetest.SQLError(err) != 50014 {
		t.Errorf("the blocker got %v", err)
	}

	// Procedure "Drain a node".
	p.mustCommand("DRAIN")
	nodetest.Eventually(t, "the node is not ready", func() bool { return p.status().Status == "draining" })
	finish(t, bystander)
	if err := p.wait(); err != nil {
		t.Error(err)
	}

	// Procedure "Rolling restart".
	p.start()
	p.sluice("health", "--ready", "--address", p.health)
	has("SHOW NODES", "alive")
	p.checkPeak(limit)
	p.stop()
}
