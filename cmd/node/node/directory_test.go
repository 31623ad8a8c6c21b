package node_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// directoryConfig returns a configuration with the buckets b1 and b2, and a directory file that
// contains text.
func directoryConfig(t *testing.T, text string) *configs.Config {
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.ConsoleConfig(nodetest.Bucket("b1", s, 2), nodetest.Bucket("b2", s, 2))
	c.Limits.StateDir, c.Directory.File, c.Directory.RefreshInterval = t.TempDir(), filepath.Join(t.TempDir(), "tenants.csv"), 0
	replaceDirectory(t, c, text)
	return c
}

func replaceDirectory(t *testing.T, c *configs.Config, text string) {
	t.Helper()
	temp, past := c.Directory.File+".new", time.Now().Add(-time.Hour)
	if err := errors.Join(os.WriteFile(temp, []byte(text), 0o600), os.Chtimes(temp, past, past), os.Rename(temp, c.Directory.File)); err != nil {
		t.Fatal(err)
	}
}

func routedTo(n *nodetest.Node, database string) string {
	return n.Status().Sessions.Routing.Load().Route(&tds.Login7{Database: database})
}

func TestDirectoryChangesArePublished(t *testing.T) {
	t.Parallel()
	c := directoryConfig(t, "app1,b2\n")
	n := nodetest.Start(t, c)
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
	if len(n.Sessions(t, "b2")) != 1 {
		t.Error("the client is not in bucket b2")
	}
	first := n.Status().Sessions.Routing.Load()

	replaceDirectory(t, c, "app1,b1\n")
	refreshed := *c
	refreshed.Directory.RefreshInterval = 5 * time.Millisecond
	n.ReloadWith(t, &refreshed)
	if got := routedTo(n, "app1"); got != "b1" {
		t.Errorf("after the reload, app1 goes to %q", got)
	}
	second := n.Status().Sessions.Routing.Load()

	replaceDirectory(t, c, "app1,b2\n")
	nodetest.Eventually(t, "the refresh is in force", func() bool { return routedTo(n, "app1") == "b2" })
	if l := (&tds.Login7{Database: "app1"}); first.Route(l) != "b2" || second.Route(l) != "b1" {
		t.Error("a published Routing has changed")
	}
}

func TestNewTenantIsRefusedUntilTheDirectoryIsRead(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		c := directoryConfig(t, "other,b1\n")
		c.DefaultBucket = "b1"
		c.Directory.RefreshInterval = time.Hour
		c.Proxy.LoginWait = new(100 * time.Millisecond) // shorter than the wait for a file that has just changed
		n := nodetest.Start(t, c)
		replaceDirectory(t, c, "other,b1\napp1,b2\n")
		if err := os.Chtimes(c.Directory.File, time.Now(), time.Now()); err != nil {
			t.Fatal(err)
		}
		err := n.Dial(t).Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login("app1")})
		if e, ok := errors.AsType[*tds.ServerError](err); !ok || e.Number != int32(refusal.NodeUnavailable) || !strings.Contains(e.Text, "login_wait") ||
			!strings.HasPrefix(e.Text, "Sluice: the tenant directory is too slow") {
			t.Fatalf("the login returned %v", err)
		}
		nodetest.Eventually(t, "the read has ended", func() bool { return routedTo(n, "app1") == "b2" })
		loginTo(t, n, login("app1"))
	})
}

func TestDirectoryOutage(t *testing.T) {
	t.Parallel()
	c := directoryConfig(t, "app1,b2\n")
	n := nodetest.Start(t, c)
	replaceDirectory(t, c, "app1,b1\napp2,b3\n")
	const cause = "line 2: unknown bucket"

	changed := *c
	changed.DefaultBucket = "b1"
	n.Next = &changed
	if _, err := nodetest.QueryRows(t.Context(), n.Console(t, configs.RoleAdmin), "RELOAD"); err == nil || !strings.Contains(err.Error(), cause) || !strings.Contains(err.Error(), "keeps its last good mapping") {
		t.Errorf("RELOAD: %v", err)
	}
	if routedTo(n, "app1") != "b2" || routedTo(n, "other") != "b1" {
		t.Error("the mapping must stay, and the rest of the configuration must be applied")
	}
	listing := []configs.Bucket{c.Buckets[0], c.Buckets[1]}
	listing[0].Databases = []string{"app9"}
	for want, buckets := range map[string][]configs.Bucket{"still uses bucket b2": c.Buckets[:1], "databases cannot change": listing} {
		dependent := changed
		dependent.Buckets = buckets
		n.Next = &dependent
		if err := n.Reload(); err == nil || errors.Is(err, directory.ErrStale) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}

	n.End(n.Close)
	n = nodetest.Start(t, c)
	_, health := n.Get(t, "health", "/health")
	if routedTo(n, "app1") != "b2" || !strings.Contains(health, "degraded") || !strings.Contains(health, cause) {
		t.Errorf("after a restart, app1 goes to %q, and /health is %s", routedTo(n, "app1"), health)
	}
	m := n.Metrics(t)
	if ok, shown := m["proxy_directory_last_read_successful"]; !shown || ok != 0 || m["proxy_directory_entries"] != 1 || m["proxy_directory_saved"] != 1 || m["proxy_directory_last_read_success_timestamp_seconds"] <= 0 {
		t.Errorf("metrics: %v", m)
	}

	replaceDirectory(t, c, "app1,b1\n")
	n.ReloadWith(t, c)
	if ok, _ := n.Metric(t, "proxy_directory_last_read_successful"); ok != 1 || routedTo(n, "app1") != "b1" {
		t.Error("the node has not recovered")
	}
}

func TestRemovedNameKeepsItsServerUntilConfirmed(t *testing.T) {
	t.Parallel()
	c := directoryConfig(t, "app1,b2\napp2,b2\napp3,b2\n")
	c.DefaultBucket, c.Buckets[0] = "b1", nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2)
	n := nodetest.Start(t, c)
	replaceDirectory(t, c, "app3,b2\n")
	n.Next = c
	if rows := nodetest.Rows(t, n.Console(t, configs.RoleAdmin), "RELOAD"); !strings.Contains(rows[0]["result"], "CONFIRM REMOVALS 2") {
		t.Errorf("RELOAD: %v", rows)
	}
	n.End(n.Close)
	n = nodetest.Start(t, c)
	expect := func(missing float64, app1, app2 string) {
		t.Helper()
		_, health := n.Get(t, "health", "/health")
		if got, _ := n.Metric(t, "proxy_directory_missing_names"); got != missing || strings.Contains(health, "degraded") != (missing > 0) || routedTo(n, "app1") != app1 || routedTo(n, "app2") != app2 {
			t.Errorf("%v missing, app1 in %s, app2 in %s, health %s", got, routedTo(n, "app1"), routedTo(n, "app2"), health)
		}
	}
	console := n.Console(t, configs.RoleAdmin)
	if rows := nodetest.Rows(t, console, "FLEET SHOW REMOVALS"); len(rows) != 2 || rows[0]["name"]+rows[0]["bucket"]+rows[0]["after_confirmation"] != "app1b2b1" {
		t.Errorf("SHOW REMOVALS: %v", rows)
	}
	for command, want := range map[string]string{"CONFIRM REMOVALS": "requires", "CONFIRM REMOVALS 1": "is 2, not 1", "CONFIRM REMOVAL app3": "still lists"} {
		if _, err := nodetest.QueryRows(t.Context(), console, command); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", command, err)
		}
	}
	expect(2, "b2", "b2")
	nodetest.Rows(t, console, "CONFIRM REMOVAL app1")
	expect(1, "b1", "b2")
	nodetest.Rows(t, console, "FLEET CONFIRM REMOVALS 1")
	expect(0, "b1", "b1")
}

func TestShowRoute(t *testing.T) {
	t.Parallel()
	c := directoryConfig(t, "app1,b2\nnew,NULL\n")
	c.Routes = []configs.Route{{Database: "app*", ReadOnly: new(true), Bucket: "b1"}, {Database: "fixed", Bucket: "b2"}}
	for i := range 10_100 {
		c.Buckets[0].Databases = append(c.Buckets[0].Databases, fmt.Sprint("db", i))
	}
	console := nodetest.Start(t, c).Console(t, configs.RoleStats)
	for name, want := range map[string]string{
		"APP1": "b1 route;b2 directory;", "new": " directory;", "fixed": "b2 route;", "[db7]": "b1 databases;", "'no such'": " none;",
	} {
		got := ""
		for _, row := range nodetest.Rows(t, console, "SHOW ROUTE "+name) {
			got += row["bucket"] + " " + row["decided_by"] + ";"
		}
		if got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	if rows := nodetest.Rows(t, console, "SHOW DATABASES"); len(rows) != 10_000 {
		t.Errorf("SHOW DATABASES has %d rows", len(rows))
	}
	for clause, want := range map[string]string{
		"WHERE database = 'db10099'": "db10099 b1", "WHERE database = 'app1'": "app1 b2", "WHERE bucket = 'b2'": "(1 in the directory) b2",
	} {
		if rows := nodetest.Rows(t, console, "SHOW DATABASES "+clause); len(rows) != 1 || rows[0]["name"]+" "+rows[0]["bucket"] != want {
			t.Errorf("%s: %v", clause, rows)
		}
	}
}

func TestReloadDoesNotStrandListedDatabases(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("b1", s, 2, "app1"), nodetest.Bucket("b2", s, 2, "app2"))
	n := nodetest.Start(t, c)
	routed := *c
	routed.Routes = []configs.Route{{Database: "app1", Bucket: "b2"}}
	n.Next = &routed
	if err := n.Reload(); err == nil || !strings.Contains(err.Error(), "app2 of bucket b2") || routedTo(n, "app1") != "b1" {
		t.Errorf("reload: %v", err)
	}
	routed.CombineRoutes = new(true)
	n.ReloadWith(t, &routed)
	if routedTo(n, "app1") != "b2" || routedTo(n, "app2") != "b2" {
		t.Error("the route and the list are not combined")
	}
}
