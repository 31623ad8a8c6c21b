package rig

import (
	"os/exec"
	"testing"
)

// In every topology, another server has the ledger after a planned failover or a crash, and the old
// master returns as a replica.
func TestRedisFailsOver(t *testing.T) {
	if testing.Short() {
		t.Skip("failovers take seconds")
	}
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed: ", err)
	}
	for _, form := range []string{RedisAddress, RedisSentinel, RedisCluster} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			c := &Cluster{opts: Options{Dir: t.TempDir(), Network: NewLoopback(), Name: "test", RedisForm: form, Persistence: PersistNone}}
			defer func() {
				if err := c.Close(); err != nil {
					t.Error(err)
				}
			}()
			if err := c.startStore(ctx); err != nil {
				t.Fatal(err)
			}
			first := c.Redis
			if err := c.Store.FailOver(ctx); err != nil {
				t.Fatal(err)
			}
			second, err := c.Store.Master(ctx)
			if err != nil || second == first {
				t.Fatalf("%v, %v", second.Address(), err)
			}
			if err := c.Store.awaitReplicas(ctx, second); err != nil {
				t.Fatal(err)
			}
			comeBack, err := c.Store.Crash(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.Store.awaitNewMaster(ctx, second); err != nil {
				t.Fatal(err)
			}
			if err := comeBack(); err != nil {
				t.Fatal(err)
			}
			third, err := c.Store.Master(ctx)
			if err != nil || third == second {
				t.Fatalf("%v, %v", third, err)
			}
			if err := c.Store.awaitReplicas(ctx, third); err != nil {
				t.Error(err)
			}
		})
	}
}
