package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

func TestFetchStatusSurvivesAnInspectedRelease(t *testing.T) {
	nodetest.Virtual(func(t *testing.T) {
		n := nodetest.Start(t, inspectingConfig(nodetest.Server(t, sandbox.Options{}), 2, true))
		client, other := n.Conn(t, "app1"), n.Conn(t, "app1")
		tx := nodetest.Begin(t, client)
		t.Cleanup(func() { _ = tx.Rollback() }) // the connection cannot be closed until then
		nodetest.One[int](t, tx, "DECLARE @n int DECLARE c CURSOR LOCAL FOR SELECT 1 WHERE 1 = 0 OPEN c FETCH c INTO @n CLOSE c DEALLOCATE c SELECT 1")
		executeAll(t, other, "SELECT 1") // the inspector has one of the two connections, so this waits for the release
		if got := nodetest.One[string](t, tx, "SELECT CONCAT(@@FETCH_STATUS, '/', @@CURSOR_ROWS, '/', @@TRANCOUNT)"); got != "-1/0/1" {
			t.Errorf("@@FETCH_STATUS, @@CURSOR_ROWS and @@TRANCOUNT are %s, want -1/0/1", got)
		}
	})(t)
}
