package upgrade

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestWhichChangesPreventAnOverlap(t *testing.T) {
	config := func() *configs.Config {
		c := configs.Defaults()
		c.Buckets = []configs.Bucket{{ID: "a", Host: "sql1", Port: 1433, MaxConnections: 5}}
		c.Proxy.InstanceID, c.Proxy.ListenAddr = "node-1", "127.0.0.1"
		c.Proxy.ListenPort, c.Redis.Addr = 1433, "redis:6379"
		return c
	}
	for name, c := range map[string]struct {
		change func(*configs.Config)
		want   string
	}{
		"nothing":          {func(*configs.Config) {}, ""},
		"limit":            {func(c *configs.Config) { c.Buckets[0].MaxConnections = 9 }, ""},
		"server":           {func(c *configs.Config) { c.Buckets[0].Host = "sql2" }, ""},
		"port and address": {func(c *configs.Config) { c.Proxy.ListenPort, c.Proxy.ListenAddr = 1434, "::" }, ""},
		"with former_id":   {func(c *configs.Config) { c.Buckets[0].ID, c.Buckets[0].FormerID = "b", "a" }, ""},
		"renamed":          {func(c *configs.Config) { c.Buckets[0].ID = "b" }, "without former_id"},
		"address":          {func(c *configs.Config) { c.Proxy.ListenAddr = "::" }, "listen address of port 1433"},
		"no Redis":         {func(c *configs.Config) { c.Redis.Addr = "" }, "Redis"},
		"other Redis":      {func(c *configs.Config) { c.Redis.DB = 1 }, "Redis"},
		"other fleet":      {func(c *configs.Config) { c.Gossip.ClusterName = "west" }, "cluster_name"},
		"other name":       {func(c *configs.Config) { c.Proxy.InstanceID = "node-2" }, "instance_id"},
	} {
		next := config()
		c.change(next)
		err := LayoutOf(config()).Conflict(LayoutOf(next))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
	if LayoutOf(config()).Conflict(Layout{}) == nil {
		t.Error("a binary that reports no layout may overlap")
	}
}
