package routing

import (
	"maps"
	"os"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// Never regenerate the files in testdata; internal/testing/releasetest/DESIGN.md says how they were made.
func TestReleasedRemovalsOpen(t *testing.T) {
	table := start(t, "x,sql1\n", nil, func(c *configs.Config) {
		c.Proxy.InstanceID = "node-1"
		c.Buckets = append(c.Buckets, configs.Bucket{ID: "new", Host: "h3"})
		if err := os.CopyFS(c.Limits.StateDir, os.DirFS("testdata/0.19.0")); err != nil {
			t.Fatal(err)
		}
	})
	want := map[string]string{configs.FoldName("Dropped"): "new", configs.FoldName("Müller"): "new"}
	if !maps.Equal(table.kept, want) {
		t.Errorf("the kept databases are %v, want %v", table.kept, want)
	}
	if to := table.Resolve(configs.Login{Database: "müller"}); to.Bucket != "new" {
		t.Errorf("a login goes to %+v", to)
	}
}
