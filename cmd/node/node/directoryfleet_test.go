package node_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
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

func TestSignUpDoesNotPreventResume(t *testing.T) {
	t.Parallel()
	f, config := directoryFleet(t)
	c, rows := config("node-1"), tenantRows(1)
	replaceDirectory(t, c, rows)
	a, b := f.Start(c), f.Start(config("node-2"))
	f.AwaitGrants()
	console := a.Console(t, configs.RoleAdmin)
	for _, id := range []string{"b1", "b2", "b3"} {
		retryCommand(t, console, "FLEET PAUSE "+id)
		rows += "after_" + id + ",b2\n"
		replaceDirectory(t, c, rows)
		b.ReloadWith(t, config("node-2"))
		nodetest.Rows(t, console, "FLEET RESUME "+id)
	}
}

func TestRemovedDatabaseKeepsItsServerUntilConfirmed(t *testing.T) {
	t.Parallel()
	first, second, state := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{}), t.TempDir()
	config := func(databases ...string) *configs.Config {
		c := nodetest.ConsoleConfig(nodetest.Bucket("b1", first, 2), nodetest.Bucket("b2", second, 2, databases...))
		c.DefaultBucket, c.Limits.StateDir = "b1", state
		return c
	}
	n := nodetest.Start(t, config("a", "b", "c", "d"))
	expect := func(want string, missing float64) {
		t.Helper()
		_, health := n.Health(t)
		got := routedTo(n, "A") + routedTo(n, "b") + routedTo(n, "c") + routedTo(n, "d") + routedTo(n, "new")
		if count, _ := n.Metric(t, "proxy_directory_missing_names"); got != want || count != missing || (health.Status == "degraded") != (missing > 0) {
			t.Fatalf("routes %s, want %s; %v missing; %s", got, want, count, health.Status)
		}
	}
	n.Next = config("new")
	if rows := nodetest.Rows(t, n.Console(t, configs.RoleAdmin), "RELOAD"); !strings.Contains(rows[0]["result"], "CONFIRM REMOVALS 4") {
		t.Errorf("RELOAD: %v", rows)
	}
	expect("b2b2b2b2b2", 4)
	n.End(n.Close)
	n = nodetest.Start(t, config("new", "d"))
	n.Next = config("new", "d")
	console := n.Console(t, configs.RoleAdmin)
	if rows := nodetest.Rows(t, console, "SHOW REMOVALS"); len(rows) != 3 || rows[0]["name"]+rows[0]["bucket"]+rows[0]["after_confirmation"] != "ab2b1" {
		t.Errorf("SHOW REMOVALS: %v", rows)
	}
	for command, want := range map[string]string{"CONFIRM REMOVALS 1": "is 3, not 1", "CONFIRM REMOVAL d": "still lists", "RELOAD FALLBACKS 1": "--confirm 3"} {
		if _, err := nodetest.QueryRows(t.Context(), console, command); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", command, err)
		}
	}
	nodetest.Rows(t, console, "RELOAD")
	expect("b2b2b2b2b2", 3)
	nodetest.Rows(t, console, "CONFIRM REMOVAL a")
	expect("b1b2b2b2b2", 2)
	nodetest.Rows(t, console, "CONFIRM REMOVALS 2")
	expect("b1b1b1b2b2", 0)
	n.Next = config("new")
	nodetest.Rows(t, console, "RELOAD FALLBACKS 1")
	n.End(n.Close)
	n = nodetest.Start(t, config("new"))
	expect("b1b1b1b1b2", 0)
}
