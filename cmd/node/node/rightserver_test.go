package node_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds/tdstest"
)

// startGuarded is startWithConsole with the default of confirm_redirects.
func startGuarded(t *testing.T, mode configs.PoolingMode, change func(*configs.Config)) *twoServers {
	t.Helper()
	return startWithConsole(t, mode, func(c *configs.Config) {
		c.ConfirmRedirects = configs.Defaults().ConfirmRedirects
		if change != nil {
			change(c)
		}
	})
}

// edited returns the initial configuration with a change.
func (w *twoServers) edited(change func(*configs.Config)) *configs.Config {
	c := w.config([]string{"app1", "app2"}, []string{"app3"})
	change(c)
	return c
}

func (w *twoServers) restart(c *configs.Config, options ...nodetest.Option) {
	w.t.Helper()
	w.End(w.Close)
	w.Node = nodetest.Start(w.t, c, options...)
}

func swapServers(c *configs.Config) {
	c.Buckets[0].Port, c.Buckets[1].Port = c.Buckets[1].Port, c.Buckets[0].Port
}

func awaitPaused(t *testing.T, want int64, nodes ...*nodetest.Node) {
	t.Helper()
	nodetest.Eventually(t, "the first bucket's pause is as expected", func() bool {
		return !slices.ContainsFunc(nodes, func(n *nodetest.Node) bool { return int64(n.Gauges().Paused.Load()) != want })
	})
}

func TestBucketPauseSurvivesARestart(t *testing.T) {
	t.Parallel()
	w := startGuarded(t, configs.PoolingTransaction, nil)
	w.command("PAUSE new", "paused: no backend is open waiting")
	w.restart(w.Config)
	awaitPaused(t, 1, w.Node)
	w.command("RESUME new", "result:resumed waiting")
	w.restart(w.Config)
	wantServer(t, w.client("app3"), "NEW")
}

func TestFleetPauseOfABucketReachesALaterNode(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 6)
	f.Key = configs.Secret(strings.Repeat("A", 43) + "=")
	start := func(name string) *nodetest.Node {
		c := f.Config(name)
		c.Admin.Users = nodetest.ConsoleConfig().Admin.Users
		n := f.Start(c)
		nodetest.Eventually(t, name+" is ready", func() bool { return n.Status().Unready() == "" })
		return n
	}
	a := start("node-1")
	op := a.Console(t, configs.RoleAdmin)
	nodetest.Rows(t, op, "PAUSE bucket-001")
	b := start("node-2")
	nodetest.One[int](t, b.Open(t, "app1"), "SELECT 1")

	nodetest.Rows(t, op, "FLEET PAUSE bucket-001 0")
	c := start("node-3")
	awaitPaused(t, 1, a, b, c)
	nodetest.Rows(t, op, "FLEET RESUME bucket-001 WHERE node = 'node-1'")
	if !b.Status().Pauses.BucketPaused(b.Status().Buckets()[0].Name()) {
		t.Error("a RESUME of one node has resumed another")
	}

	c.End(func() { c.Drain() })
	nodetest.Eventually(t, "the fleet resumes without node-3", func() bool {
		_, err := nodetest.QueryRows(t.Context(), op, "FLEET RESUME bucket-001")
		return err == nil
	})
	awaitPaused(t, 0, a, b, start("node-3"))
}

func TestRestartLeavesOutARefusedChange(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		before, after func(*configs.Config)
		tenants       string // the directory after the change
		fallbacks     int
	}{
		"exchanged addresses": {after: swapServers},
		"database list": {after: func(c *configs.Config) {
			c.Buckets[0].Databases, c.Buckets[1].Databases = []string{"app2"}, []string{"app1", "app3"}
		}},
		"route": {after: func(c *configs.Config) {
			c.CombineRoutes, c.Routes = new(true), []configs.Route{{Database: "app1", Bucket: "new"}}
		}},
		"directory": {after: func(*configs.Config) {}, tenants: "app1,new\n"},
		"fallback": {fallbacks: 1, after: func(c *configs.Config) { c.Routes = nil }, before: func(c *configs.Config) {
			c.DefaultBucket, c.Buckets[0].Databases = "new", nil
			c.CombineRoutes, c.Routes = new(true), []configs.Route{{Database: "app1", Bucket: "old", IgnoresErrors: new(true)}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "tenants.csv")
			replaceDirectory(t, &configs.Config{Directory: configs.Directory{File: file}}, "app1,old\n")
			w := startGuarded(t, configs.PoolingTransaction, func(c *configs.Config) {
				if tc.tenants != "" {
					c.Directory.File, c.Directory.RefreshInterval, c.Buckets[0].Databases = file, 0, nil
				}
				if tc.before != nil {
					tc.before(c)
				}
			})
			wantServer(t, w.client("app1"), "OLD")
			routes, wrong := w.Config.Routes, w.edited(tc.after)
			if tc.tenants != "" {
				replaceDirectory(t, wrong, tc.tenants)
			}
			for range 2 {
				w.Next = wrong
				if err := w.Reload(); err == nil {
					t.Fatal("the reload was not refused")
				}
				w.restart(wrong)
				wantServer(t, w.client("app1"), "OLD")
				if got := w.Status().Config().Routes; !reflect.DeepEqual(got, routes) {
					t.Errorf("the routes are %+v, want %+v", got, routes)
				}
			}

			var tokens []string
			refused, _ := w.Status().Routing.Redirects()
			for _, r := range refused {
				tokens = append(tokens, r.Token())
			}
			w.Next = wrong
			if _, err := w.ReloadAndDescribe(tc.fallbacks, tokens...); err != nil {
				t.Fatal(err)
			}
			w.restart(wrong)
			wantServer(t, w.client("app1"), "NEW")
		})
	}
}

func TestRestartAppliesOtherChanges(t *testing.T) {
	t.Parallel()
	w := startGuarded(t, configs.PoolingTransaction, nil)
	w.Next = w.edited(swapServers)
	if err := w.Reload(); err == nil || !routing.IsRefusal(err.Error()) {
		t.Fatal(err)
	}
	w.restart(w.Config) // the files were corrected
	w.restart(w.edited(swapServers))
	wantServer(t, w.client("app1"), "NEW")
}

func TestUnreadableRefusalStopsTheStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	w := startGuarded(t, configs.PoolingTransaction, func(c *configs.Config) { c.Limits.StateDir = dir })
	wrong := w.edited(swapServers)
	w.Next = wrong
	if err := w.Reload(); err == nil {
		t.Fatal("the reload was not refused")
	}
	w.End(w.Close)
	files, _ := filepath.Glob(filepath.Join(dir, "*.refusal"))
	if len(files) != 1 {
		t.Fatalf("the saved refusals are %q", files)
	}
	saved, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	write := func(content string) {
		t.Helper()
		if err := os.WriteFile(files[0], []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, content := range []string{"", string(saved[:len(saved)/2]), `{"version":99}`} {
		write(content)
		n := nodetest.New(t, wrong)
		if err := n.Start(); err == nil || !strings.Contains(err.Error(), files[0]) {
			t.Errorf("with %q, the start returns %v", content, err)
		}
		n.End(n.Close)
	}
	write(string(saved))
	w.restart(wrong)
	wantServer(t, w.client("app1"), "OLD")
}

func TestNewNodeLeavesOutWhatTheFleetHasRefused(t *testing.T) {
	t.Parallel()
	f, other := nodetest.NewFleet(t, 6), nodetest.Server(t, sandbox.Options{})
	f.Key = configs.Secret(strings.Repeat("A", 43) + "=")
	config := func(name string, swapped bool) *configs.Config {
		c := f.Config(name)
		if c.Buckets = append(c.Buckets, nodetest.Bucket("bucket-002", other, 6)); swapped {
			swapServers(c)
		}
		return c
	}
	a := f.Start(config("node-1", false))
	f.AwaitGrants()
	a.Next = config("node-1", true)
	if err := a.Reload(); err == nil {
		t.Fatal("the reload was not refused")
	}
	b := f.Start(config("node-2", true))
	if got, want := b.Status().Buckets()[0].Address, f.SQL.Addr().String(); got != want || !b.Status().ReloadRefused.Load() {
		t.Fatalf("the new node uses %s, want %s and a refusal", got, want)
	}

	b.End(func() { b.Drain() })
	if _, err := a.ReloadAndDescribe(0, "bucket-001="+other.Addr().String(), "bucket-002="+f.SQL.Addr().String()); err != nil {
		t.Fatal(err)
	}
	b = f.Start(config("node-2", true))
	if got, want := b.Status().Buckets()[0].Address, other.Addr().String(); got != want {
		t.Errorf("after the fleet's confirmation, the node uses %s, want %s", got, want)
	}
}

func (w *twoServers) pinnedClient() *tdstest.Client {
	w.t.Helper()
	c := w.client("app1")
	run(w.t, c, "CREATE TABLE #cart (n int)"+nodetest.KeepingPin)
	return c
}

func TestNoNewWorkOnAFormerServer(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startGuarded(t, mode, func(c *configs.Config) { c.Buckets = c.Buckets[:1] })
		idle, editing, asleep := w.pinnedClient(), w.pinnedClient(), w.pinnedClient()
		run(t, editing, "BEGIN TRAN INSERT #cart VALUES (1)")
		w.ReloadWith(t, w.edited(func(c *configs.Config) { c.Buckets[0].Port = w.to.Addr().(*net.TCPAddr).Port }))
		wantServer(t, w.client("app1"), "NEW")
		wantServer(t, editing, "OLD")
		run(t, editing, "COMMIT")
		for _, c := range []*tdstest.Client{idle, editing} {
			sendBatch(t, c, whichServer, 0)
			wantRefusal(t, c, refusal.Moved, "bucket old now has another server")
		}
		w.ReloadWith(t, w.Config)
		wantServer(t, asleep, "OLD")
	})
}

func TestMistypedAddressDisconnectsNobody(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startGuarded(t, mode, nil)
		c := w.pinnedClient()
		w.ReloadWith(t, w.edited(func(c *configs.Config) { c.Buckets[0].Port = nodetest.Port(t) }))
		sendBatch(t, c, whichServer, 0)
		w.await(pauseApp1, 0, 1)
		w.ReloadWith(t, w.Config)
		wantResponseFrom(t, c, "OLD")
		run(t, c, "INSERT #cart VALUES (1)")
	})
}

func TestRenamedHostDisturbsNobody(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		var resolves atomic.Bool
		w := startGuarded(t, mode, nil)
		w.restart(w.Config, func(o *node.Options) {
			o.LookupHost = func(context.Context, string) ([]string, error) {
				if !resolves.Load() {
					return nil, errors.New("DNS is down")
				}
				return []string{"127.0.0.1"}, nil
			}
		})
		c := w.pinnedClient()
		w.ReloadWith(t, w.edited(func(c *configs.Config) { c.Buckets[0].Host = "localhost" }))
		sendBatch(t, c, whichServer, 0)
		w.await(pauseApp1, 0, 1)
		resolves.Store(true)
		wantResponseFrom(t, c, "OLD")
		run(t, c, "INSERT #cart VALUES (1)")
	})
}

func TestMoveByServerName(t *testing.T) {
	t.Parallel()
	files := &configs.Config{Directory: configs.Directory{File: filepath.Join(t.TempDir(), "tenants.csv")}}
	replaceDirectory(t, files, "clinic3,old\nclinic4,old\n")
	w := startGuarded(t, configs.PoolingTransaction, func(c *configs.Config) {
		c.Directory.File, c.Directory.Key, c.Directory.RefreshInterval = files.Directory.File, configs.DirectoryByServerName, 0
		c.DefaultBucket, c.Buckets[0].Databases, c.Buckets[1].Databases = "", nil, nil
	})
	remap := func(text string) {
		replaceDirectory(t, files, text)
		w.ReloadWith(t, w.Config)
	}
	connect := func(server string) *tdstest.Client {
		c, l := w.dial(), login("app1")
		l.ServerName = server
		if r, err := c.SendLogin(l); err != nil || r.Err() != nil {
			t.Fatal(err, r.Err())
		}
		return c
	}

	// Without clients, nothing shows where a database is.
	w.command("PAUSE DATABASE app1 FORCE", "no request is running")
	w.command("RESUME DATABASE app1 TO new", "Change the mapping")
	remap("clinic3,old\nclinic4,old\nclinic5,new\n")
	w.command("RESUME DATABASE app1 TO new", "recorded:false .*TO was not checked")
	w.command("PAUSE DATABASE app1 FORCE", "no request is running")
	w.command("RESUME DATABASE app1 TO new FORCE", "recorded:false .*TO was not checked")

	moving, staying := connect("tcp:Clinic3,1433"), connect("clinic4")
	w.command("PAUSE SERVER_NAME clinic33", `did you mean "clinic3"`)
	w.command("PAUSE SERVER_NAME clinic3", "no request is running")
	sendBatch(t, moving, whichServer, 0)
	wantServer(t, staying, "OLD")
	w.command("RESUME SERVER_NAME clinic3 TO new", "all nodes route it to bucket old")
	remap("clinic3,new\nclinic4,old\nclinic5,new\n")
	w.command("RESUME SERVER_NAME clinic3 TO new", "recorded:true")
	wantResponseFrom(t, moving, "NEW")
	wantServer(t, staying, "OLD")

	replaceDirectory(t, files, "clinic3,old\nclinic4,old\nclinic5,new\n")
	w.restart(w.Config)
	w.command("SHOW MOVES", "has moved to bucket new.* routed_to:old server_name:clinic3")
	w.command("FORGET MOVE SERVER_NAME clinic3", "cleared on all nodes: 1")
	wantServer(t, connect("clinic3"), "OLD")
}
