package command

import (
	"net"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/refusal"
)

// No client is connected during the upgrade, so none can carry the habit.
func TestProgramKeepsWhoNeedsNamesInAnUpgrade(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		t.Parallel()
		readName := func() (name string, err error) {
			db := nodetest.Open(t, nodetest.DSN(port, "app1", "workstation id", "DESK-1"))
			defer nodetest.MustClose(t, db)
			tx := nodetest.BeginHolding(t, db)
			defer func() { _ = tx.Rollback() }()
			err = tx.QueryRowContext(t.Context(), "DECLARE @s varchar(99) = 'SELECT HOST_NAME()' EXEC (@s)").Scan(&name)
			return name, err
		}
		p.start()
		nodetest.Eventually(t, "a first call is refused", func() bool {
			_, err := readName()
			return nodetest.SQLError(err) == int32(refusal.WrongHostName)
		})
		p.upgrade()
		shared := nodetest.Conn(t, nodetest.DSN(port, "app1", "app name", "other"))
		nodetest.One[int](t, shared, "SELECT COUNT(*) FROM sys.objects o, app1.sys.schemas s BEGIN TRAN COMMIT") // the code is searched
		if name, err := readName(); name != "DESK-1" {
			t.Errorf("got %q and %v", name, err)
		}
	})
}
