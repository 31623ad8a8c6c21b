package node_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// The check of a password must not cost a tenant its turn in a busy pool.
func TestAPasswordCheckKeepsItsTenantsTurn(t *testing.T) {
	for name, known := range map[string]bool{"first login of the application": false, "later login": true} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			const hold = 400 * time.Millisecond
			c := nodetest.Config(nodetest.Bucket("b", nodetest.Server(t, sandbox.Options{}), 4, "app1"))
			c.Proxy.Pooling, c.Fairness.Tenant = configs.PoolingTransaction, configs.TenantApplication
			n := nodetest.Start(t, c)
			if known {
				mustExec(t, n.Conn(t, "app1", "app name", "small"), "SELECT 1")
			}
			ctx, stop := context.WithCancel(t.Context())
			var busy sync.WaitGroup
			defer busy.Wait()
			defer stop()
			for range 100 {
				large := n.Conn(t, "app1", "app name", "large")
				busy.Go(func() {
					testwait.Pause(ctx, time.Second)
					for ctx.Err() == nil {
						if _, err := large.ExecContext(t.Context(), "WAITFOR DELAY '00:00:00.400'"); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			testwait.Pause(ctx, 2*passwordTrust)
			began := time.Now()
			mustExec(t, n.Conn(t, "app1", "app name", "small"), "SELECT 1")
			if took := time.Since(began); took > 4*hold {
				t.Errorf("the small tenant has waited for %v of virtual time", took)
			}
		}))
	}
}
