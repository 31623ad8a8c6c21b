package session

import (
	"fmt"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func inOldAndNewTDS(t *testing.T, run func(*testing.T, func(*node) *tdstest.Client)) {
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		t.Run(fmt.Sprint(v), func(t *testing.T) {
			t.Parallel()
			cfg := credentials()
			cfg.Login.Version = v
			run(t, func(n *node) *tdstest.Client { return n.connect(cfg) })
		})
	}
}

func TestReleasedTransactionKeepsItsName(t *testing.T) {
	t.Parallel()
	const on, read = "SET IMPLICIT_TRANSACTIONS ON", "SELECT n FROM stock"
	inOldAndNewTDS(t, virtualWith(func(t *testing.T, connect func(*node) *tdstest.Client) {
		n, srv, _ := startPrepared(t, 1)
		query(t, connectDirectly(t, srv), createStock)
		c, other := connect(n), connect(n)
		for _, steps := range [][]string{{on, read}, {read, on}, {read, "SET ANSI_DEFAULTS ON", read}, {"IF 1 = 1 " + on, read}} {
			runSteps(t, c, "SET IMPLICIT_TRANSACTIONS OFF", "BEGIN TRAN [Ed]]it]")
			for _, step := range steps {
				query(t, c, step)
				query(t, other, "SELECT 1") // needs the only connection
			}
			query(t, c, addStock)
			expectTrue(t, c, "@@TRANCOUNT = 1 AND @@OPTIONS & 2 = 2")
			query(t, c, "ROLLBACK TRAN [Ed]]it]")
			expectTrue(t, c, "@@TRANCOUNT = 0")
			expectTrue(t, other, "(SELECT COUNT(*) FROM stock) = 3")
		}

		// The next transaction does not inherit the name.
		query(t, c, read)
		query(t, other, "SELECT 1")
		expectServerError(t, c, "ROLLBACK TRAN [Ed]]it]", 6401)
	}))
}

func TestNamedTransactionPassesWithItsName(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	c := p.from.connect(credentials())
	runSteps(t, c, "BEGIN TRAN Edit", "SELECT n FROM items")
	p.pass()
	runSteps(t, c, "SET IMPLICIT_TRANSACTIONS ON", "SELECT n FROM items")
	p.pass()
	runSteps(t, c, "INSERT items VALUES (1)", "ROLLBACK TRAN Edit")
	p.pass()
	expectTrue(t, c, "(SELECT COUNT(*) FROM items) = 0")
}
