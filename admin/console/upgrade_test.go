package console_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// After an upgrade, a console session on the old process must not report success for a change
// that the new process has not applied.
func TestReplacedProcessRefusesChanges(t *testing.T) {
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
	c := n.Console(t, configs.RoleAdmin)
	n.Status().Life.Enter(lifecycle.HandingOver)
	for _, command := range []string{"PAUSE bucket-001", "DISABLE bucket-001", "PAUSE DATABASE app1", "FLEET PAUSE", "RELOAD", "DRAIN"} {
		if _, err := nodetest.QueryRows(t.Context(), c, command); err == nil || !strings.Contains(err.Error(), "reconnect and repeat") {
			t.Errorf("%s: %v", command, err)
		}
	}
	if h := n.Status().Health(); h.Buckets[0].Paused || h.Buckets[0].Off || len(h.Pauses) > 0 || len(n.Stopping()) > 0 {
		t.Errorf("a refused command took effect: %+v", h)
	}
	if rows := nodetest.Rows(t, c, "SHOW BUCKETS"); len(rows) != 1 {
		t.Errorf("SHOW BUCKETS returned %v", rows)
	}
}
