package node_test

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

func TestConnectionOutlastsAWaitForTheServer(t *testing.T) {
	t.Parallel()
	r := newReplicas(t, sandbox.RolePrimary)
	n := nodetest.Start(t, r.config)
	c := idleClient(t, n, "one")
	if err := r.one.Crash(); err != nil {
		t.Fatal(err)
	}
	short := *r.config
	short.Proxy.QueueTimeout = 10 * time.Millisecond
	n.ReloadWith(t, &short)
	nodetest.Eventually(t, "the node has noticed", func() bool { return n.Gauges().Open.Load() == 0 })
	for range 3 { // after a fatal error, the driver would not use the connection again
		nodetest.Eventually(t, "a request gets error 50003", func() bool {
			_, err := c.ExecContext(t.Context(), "SELECT 1")
			return nodetest.SQLError(err) == int32(refusal.BackendUnavailable)
		})
	}
}
