package node_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// directoryFleet returns a fleet without nodes, and a function that configures a node. The nodes share
// a directory file, which they read only on demand.
func directoryFleet(t *testing.T) (*nodetest.Fleet, func(node string) *configs.Config) {
	f, file := nodetest.NewFleet(t, 4), filepath.Join(t.TempDir(), "tenants.csv")
	second, third := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
	return f, func(node string) *configs.Config {
		c := f.Config(node)
		c.Buckets = []configs.Bucket{nodetest.Bucket("b1", f.SQL, f.Limit), nodetest.Bucket("b2", second, f.Limit), nodetest.Bucket("b3", third, f.Limit)}
		c.Admin.Users, c.DefaultBucket = nodetest.ConsoleConfig().Admin.Users, "b1"
		c.Directory.File, c.Directory.RefreshInterval = file, time.Hour
		return c
	}
}

func tenantRows(count int) (text string) {
	for i := range count {
		text += fmt.Sprintf("t%d,b2\n", i)
	}
	return text
}

func TestNewNodeCopiesTheDirectory(t *testing.T) {
	t.Parallel()
	f, config := directoryFleet(t)
	replaceDirectory(t, config(""), tenantRows(20))
	f.Start(config("node-1"))
	f.AwaitGrants()
	for i, step := range []struct {
		text, problem string
		missing       int
	}{{"t0,b9\n", "unknown bucket", 0}, {tenantRows(10), "10 of 20 names are missing", 0}, {tenantRows(19), "", 1}} {
		c := config(fmt.Sprint("node-", i+2))
		replaceDirectory(t, c, step.text)
		n := f.Start(c)
		f.AwaitGrants()
		_, health := n.Health(t)
		if d := health.Directory; routedTo(n, "t19") != "b2" || d.Missing != step.missing || (d.Error == "") != (step.problem == "") || !strings.Contains(d.Error, step.problem) {
			t.Errorf("step %d: t19 goes to %s; %+v", i, routedTo(n, "t19"), d)
		}
		if saved, _ := filepath.Glob(filepath.Join(f.StateDir, "*.directory")); len(saved) != i+2 {
			t.Errorf("step %d: saved copies: %v", i, saved)
		}
	}
}
