package node_test

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// Each reload reports the changes that still need a restart, until they are reverted. A node shows
// the configuration that is in effect.
func TestReloadTellsWhatWaitsForARestart(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
	n := nodetest.Start(t, c)
	changed := *c
	changed.Gossip.SecretKey, changed.Proxy.ClientKeepAlive = "bmV3", time.Minute
	changed.Proxy.SessionTimeout = time.Hour // this setting needs no restart
	told := func(next *configs.Config) int {
		before := len(n.Log.String())
		n.ReloadWith(t, next)
		return strings.Count(n.Log.String()[before:], "requires a restart")
	}
	for i := range 2 {
		if got := told(&changed); got != 2 {
			t.Errorf("reload %d tells of %d keys", i, got)
		}
	}
	now := n.Status().Config()
	if now.Proxy.ClientKeepAlive != c.Proxy.ClientKeepAlive || now.Gossip.SecretKey != "" || now.Proxy.SessionTimeout != time.Hour {
		t.Errorf("shown are %v, %v", now.Proxy.ClientKeepAlive, now.Proxy.SessionTimeout)
	}
	if got := told(c); got != 0 {
		t.Errorf("taken back, and %d keys wait", got)
	}
}
