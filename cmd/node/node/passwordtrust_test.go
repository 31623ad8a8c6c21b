package node_test

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

const passwordTrust = 5 * time.Second

func TestARevokedPasswordStopsWorkingWithinSeconds(t *testing.T) {
	t.Parallel()
	for _, mode := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		for _, change := range []string{"DISABLE", "WITH PASSWORD = 'second'"} {
			t.Run(string(mode)+"/"+change, nodetest.Virtual(func(t *testing.T) {
				s := nodetest.Server(t, sandbox.Options{})
				runDirectly(t, s, "CREATE LOGIN leaver WITH PASSWORD = 'first'")
				c := nodetest.Config(nodetest.Bucket("b1", s, 2, "app1"))
				c.Proxy.Pooling = mode
				n := nodetest.Start(t, c)
				visit := func() error {
					db := n.Open(t, "app1", "user", "leaver", "password", "first")
					defer nodetest.MustClose(t, db)
					return db.PingContext(t.Context())
				}
				for range 3 {
					if err := visit(); err != nil {
						t.Fatal(err)
					}
					testwait.Pause(t.Context(), passwordTrust)
				}
				runDirectly(t, s, "ALTER LOGIN leaver "+change)
				if err := visit(); len(nodetest.SQLErrors(err)) == 0 {
					t.Errorf("a new client got %v", err)
				}
			}))
		}
	}
}

// A program that never retries logs in while every connection is held. It runs a statement only if its login still works.
func TestAFullPoolAdmitsAnOldPassword(t *testing.T) {
	t.Parallel()
	for name, revoked := range map[string]bool{"valid": false, "revoked": true} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			runDirectly(t, s, "CREATE LOGIN shop WITH PASSWORD = 'first'")
			c := nodetest.Config(nodetest.Bucket("b1", s, 1, "app1"))
			c.Proxy.Pooling = configs.PoolingTransaction
			n := nodetest.Start(t, c)
			holder := n.Conn(t, "app1", "user", "shop", "password", "first")
			executeAll(t, holder, "CREATE TABLE #held (a int)"+nodetest.KeepingPin)
			if revoked {
				runDirectly(t, s, "ALTER LOGIN shop DISABLE")
			}
			testwait.Pause(t.Context(), time.Minute)

			late := n.Conn(t, "app1", "user", "shop", "password", "first")
			executeAll(t, holder, "DROP TABLE #held")
			if _, err := late.ExecContext(t.Context(), "SELECT name FROM sys.tables"); (err != nil) != revoked {
				t.Errorf("the first request got %v", err)
			}
		}))
	}
}
