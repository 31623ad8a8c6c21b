package node_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func learningConfig(s *sandbox.Server) *configs.Config {
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	return c
}

// Only the first client to call HOST_NAME() after a write is refused, whatever is reloaded afterwards.
func TestHabitsSurviveAReload(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *configs.Config){
		"no change": func(*testing.T, *configs.Config) {},
		"limit":     func(_ *testing.T, c *configs.Config) { c.Buckets[0].MaxConnections++ },
		"server": func(t *testing.T, c *configs.Config) {
			c.Buckets = learningConfig(nodetest.Server(t, sandbox.Options{})).Buckets
		},
		"name": func(_ *testing.T, c *configs.Config) {
			c.Buckets[0].FormerID = c.Buckets[0].ID
			c.Buckets[0].ID = "renamed"
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := nodetest.Server(t, sandbox.Options{})
			n := nodetest.Start(t, learningConfig(s))
			awaitSearch(t, n, "app1")
			first := n.Conn(t, "app1", "workstation id", "till-1")
			mustExec(t, first, beginOnServer)
			wantWrongHostName(t, first, computedHostName)
			mustExec(t, first, "ROLLBACK")
			n.ResetHabit(reclaim.Application{}).Miss()

			next := learningConfig(s)
			change(t, next)
			n.ReloadWith(t, next)
			for _, host := range []string{"till-2", "till-3"} {
				c := n.Conn(t, "app1", "workstation id", host)
				mustExec(t, c, beginOnServer)
				if got := nodetest.One[string](t, c, computedHostName); got != host {
					t.Errorf("%s got %q", host, got)
				}
				mustExec(t, c, "COMMIT")
			}
			if first := n.ResetHabit(reclaim.Application{}).Miss(); first {
				t.Error("the node has forgotten that the application does not always reset")
			}
			if warnings := strings.Count(n.Log.String(), "HOST_NAME() was called on a shared connection"); warnings != 1 {
				t.Errorf("%d warnings", warnings)
			}
		})
	}
}
