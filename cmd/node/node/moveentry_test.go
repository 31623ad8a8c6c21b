package node_test

import (
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

func TestPausedDatabaseCannotBeEntered(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startTwoServers(t, mode, sandbox.Options{}, nil)
		open, passing := w.client("app2"), w.client("app2")
		w.pause(pauseApp1)
		run(t, open, beginOnServer)
		run(t, open, "USE tempdb")
		sendBatch(t, open, "USE app1", 0)
		wantRefusal(t, open, refusal.ClientPaused, "cannot wait")
		run(t, open, "ROLLBACK")
		sendBatch(t, open, "CREATE TABLE misplaced (n int)", 0)
		wantRefusal(t, open, refusal.IncompleteTransaction, "was to change session state")

		sendBatch(t, passing, "-- x\nUSE app1 "+whichServer+" USE app2", 0)
		w.await(pauseApp1, 0, 1)
		w.pause()
		wantResponseFrom(t, passing, "OLD")
	})
}
