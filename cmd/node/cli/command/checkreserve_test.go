package command

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

func TestCheckMentionsTheReserve(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*configs.Config)
		want   string
	}{
		"bucket":          {func(*configs.Config) {}, "note: bucket a: "},
		"route":           {func(c *configs.Config) { c.Routes = []configs.Route{{IgnoresErrors: new(true)}} }, "note: bucket a and 1 more: "},
		"reserve":         {func(c *configs.Config) { c.Pool.ReserveConnections = 2 }, ""},
		"session pooling": {func(c *configs.Config) { c.Proxy.Pooling = configs.PoolingSession }, ""},
		"not set":         {func(c *configs.Config) { c.Buckets[0].IgnoresErrors = false }, ""},
	} {
		c := nodetest.Config(configs.Bucket{ID: "a", Host: "a", MaxConnections: 5, IgnoresErrors: true}, configs.Bucket{ID: "b", Host: "b", MaxConnections: 5})
		c.Proxy.Pooling = configs.PoolingTransaction
		tc.change(c)
		var out strings.Builder
		if err := check(t.Context(), c, false, false, &out); err != nil || !strings.Contains(out.String(), tc.want) || strings.Contains(out.String(), "two connections") != (tc.want != "") {
			t.Errorf("%s: %v\n%s", name, err, &out)
		}
	}
}
