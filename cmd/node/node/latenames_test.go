package node_test

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func TestUnreadCodeIsAwaitedOnlyAfterAnUnknownSavepoint(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		lookupTime time.Duration
		continues  bool
	}{
		"late lookup": {time.Second, true},
		"hung lookup": {time.Hour, false},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			// With a shared name, unread code would wait because it may read that name.
			n, direct := habitNodeWith(t, true, func(c *configs.Config) { c.Pool.MatchHostName = true }, inspectedObjects...)
			l := login("app1")
			l.Version = tds.V71
			c := inspectedClient{loginTo(t, n.Node, l), n, direct, n.Conn(t, "app1")}
			c.runThenShare(t, true, implicitOn, "EXEC built 1")
			run(t, c.Client, "DELETE stock")
			catalog := c.node.server.SetCatalogFault(sandbox.CatalogFault{Block: true})
			defer catalog.Release()
			defer time.AfterFunc(test.lookupTime, catalog.Release).Stop()

			began := time.Now()
			run(t, c.Client, "EXEC may_begin")
			if waited := time.Since(began); waited != 0 {
				t.Errorf("a call without an error waited for %s", waited)
			}
			r, err := c.Query("EXEC sells")
			if errs := r.Errors(); err != nil || len(errs) == 0 || errs[0].Number != 6401 {
				t.Fatalf("the request returned %v, %v", errs, err)
			}
			if waited := time.Since(began); waited < time.Second || waited > storedcode.MaxWait {
				t.Errorf("error 6401 arrived after %s", waited)
			}
			if committed := commits(t, c.Client); committed != test.continues {
				t.Errorf("the commit has succeeded: %v", committed)
			}
		}))
	}
}
