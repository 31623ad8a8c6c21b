package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// A pause counts as demand, so it makes the tables of an idle client be saved.
func TestSavedTablesFollowAMove(t *testing.T) {
	t.Parallel()
	w := startTwoServers(t, configs.PoolingTransaction, sandbox.Options{}, nil)
	c := w.client("app1")
	run(t, c, "CREATE TABLE #t (n int) INSERT #t VALUES (0), (0)")
	w.pause(pauseApp1)
	nodetest.Eventually(t, "the tables are saved", func() bool {
		saved, _ := w.Metric(t, `proxy_saved_table_clients{bucket_id="old"}`)
		return saved == 1
	})
	w.move()
	w.pause()
	sendBatch(t, c, whichServer+" + (SELECT COUNT(*) - 2 FROM #t)", 0)
	wantResponseFrom(t, c, "NEW")
}
