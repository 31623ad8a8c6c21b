package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds/tdstest"
)

// command runs a console command, and compares its rows and its error with a pattern.
func (w *twoServers) command(text, pattern string) {
	w.t.Helper()
	rows, err := nodetest.QueryRows(w.t.Context(), w.Console(w.t, configs.RoleOperator), text)
	if got := fmt.Sprint(rows, err); !regexp.MustCompile(pattern).MatchString(got) {
		w.t.Fatalf("%s: %s", text, got)
	}
}

func startWithConsole(t *testing.T, mode configs.PoolingMode, change func(*configs.Config)) *twoServers {
	t.Helper()
	dir := t.TempDir()
	return startTwoServers(t, mode, sandbox.Options{Databases: []string{"app1", "app2", "app3"}}, func(c *configs.Config) {
		c.Admin.Users, c.Limits.StateDir = nodetest.ConsoleConfig().Admin.Users, dir
		if change != nil {
			change(c)
		}
	})
}

func TestOutdatedMappingHoldsAMovedTenant(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startWithConsole(t, mode, nil)
		outdated := w.config([]string{"app1", "app2"}, []string{"app3"})
		w.command("PAUSE DATABASE app1", "no request is running")
		w.command("RESUME DATABASE app1 TO new", "all nodes route it to bucket old")
		w.move()
		w.command("RESUME DATABASE app1 TO NEW", "recorded:true result:resumed")

		moved, other := w.client("app1"), w.client("app2")
		w.ReloadWith(t, outdated)
		sendBatch(t, moved, whichServer, 0)
		w.await(pauseApp1, 0, 1)
		run(t, other, beginOnServer)
		sendBatch(t, other, "USE app1", 0)
		wantRefusal(t, other, refusal.ClientPaused, `this client is on hold: database "app1" has moved to bucket new`)
		w.move()
		wantResponseFrom(t, moved, "NEW")

		w.End(w.Close)
		outdated.Proxy.LoginWait = new(20 * time.Millisecond)
		w.Node = nodetest.Start(t, outdated)
		if r, err := w.dial().SendLogin(login("app1")); err != nil || !strings.Contains(fmt.Sprint(r.Err()), "has moved to bucket new") {
			t.Errorf("a login after a restart got %v, %v", err, r.Err())
		}
		_, health := w.Health(t)
		held, _ := w.Metric(t, "proxy_moves_held")
		if recorded, _ := w.Metric(t, "proxy_moves_recorded"); held != 1 || recorded != 1 || health.Status != "degraded" || len(health.Pauses) != 1 {
			t.Errorf("%v of %v are held: %+v", held, recorded, health)
		}
		w.command("SHOW MOVES new WHERE database = 'APP1'", "bucket:new database:app1 .*routed_to:old")
		w.command("SHOW ROUTE app1", "requests wait: .* has moved")
		w.command("RESUME DATABASE app1 FORCE", "not paused, but held")
		w.command("FORGET MOVE app1", "expected FORGET MOVE DATABASE")
		w.command("FORGET MOVE DATABASE app2", "no move of")
		w.command("FORGET MOVE DATABASE app1", "cleared on all nodes: 1")
		w.command("FORGET ALL MOVES", "cleared on all nodes: 0")
		w.ReloadWith(t, w.config([]string{"app1", "app2"}, []string{"app3"}))
		wantServer(t, w.client("app1"), "OLD")
	})
}

// A process that resumes after a freeze has pending requests and open connections, and has not yet
// noticed that its slots have expired. It must not run those requests.
func TestNodeWhoseRightHasLapsedRunsNothing(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startTwoServers(t, mode, sandbox.Options{}, nil)
		idle, open, sessions := w.client("app1"), w.client("app1"), w.Status().Sessions
		var lapsed atomic.Bool
		sessions.WatchMembership(func() bool {
			if lapsed.CompareAndSwap(true, false) {
				sessions.DoubtPauses(func() bool { return true })
				sessions.WatchMembership(func() bool { return true })
				return true
			}
			return false
		})
		wantServer(t, idle, "OLD")
		run(t, open, "BEGIN TRAN SELECT 1")
		lapsed.Store(true)
		sendBatch(t, idle, whichServer, 0)
		w.await(pauseApp1, 1, 1)
		sendBatch(t, open, "COMMIT", 0)
		wantRefusal(t, open, refusal.SlotLost, "")
		sessions.WatchMembership(nil)
		sessions.DoubtPauses(nil)
		wantResponseFrom(t, idle, "OLD")
	})
}

func TestUseOfADatabaseThatAnotherBucketLists(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		file := filepath.Join(t.TempDir(), "tenants.csv")
		if err := os.WriteFile(file, []byte("logs,new\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		past := time.Now().Add(-time.Hour)
		if err := os.Chtimes(file, past, past); err != nil {
			t.Fatal(err)
		}
		w := startWithConsole(t, mode, func(c *configs.Config) { c.Directory.File = file })
		c := w.client("app3")
		run(t, c, "USE app2") // the bucket "old" lists app2
		wantServer(t, c, "NEW")

		c = w.client("app2")
		sendBatch(t, c, "USE logs", 0)
		wantRefusal(t, c, refusal.Moved, `"logs" is on bucket new`)

		w.command("PAUSE DATABASE app1", "no request is running")
		w.move()
		w.command("RESUME DATABASE app1", "recorded:true")
		w.End(w.Close)
		w.Node = nodetest.Start(t, w.config([]string{"app2"}, []string{"app1", "app3"}))
		c = w.client("app2")
		sendBatch(t, c, "USE app1", 0)
		wantRefusal(t, c, refusal.Moved, `"app1" is on bucket new`)

		w.command("PAUSE DATABASE lgos", `did you mean "logs"`)
	})
}

func TestPauseNeedsAKnownDatabase(t *testing.T) {
	t.Parallel()
	w := startWithConsole(t, configs.PoolingTransaction, func(c *configs.Config) {
		c.CombineRoutes = new(true)
		c.Routes = []configs.Route{{Database: "trial_*", User: "x", Bucket: "new"}, {Database: "*", User: "y", Bucket: "new"}}
	})
	w.command("PAUSE DATABASE pap3", `nothing was changed.*did you mean "app3"`)
	w.command("PAUSE DATABASE archive", "paused: .*warning: no mapping names this database")
	w.client("logs")
	for _, command := range []string{"PAUSE DATABASE logs", "PAUSE DATABASE trial_7", "PAUSE DATABASE future 5 FORCE", "PAUSE FORCE WHERE database = 'later'"} {
		w.command(command, "no request is running")
	}
}

func TestRouteDoesNotLeaveAClientBehind(t *testing.T) {
	t.Parallel()
	route := configs.Route{AppName: "billing", Bucket: "old"}
	w := startWithConsole(t, configs.PoolingTransaction, func(c *configs.Config) { c.CombineRoutes, c.Routes = new(true), []configs.Route{route} })
	connect := func(database string) *tdstest.Client {
		c, l := w.dial(), login(database)
		l.AppName = "billing"
		if r, err := c.SendLogin(l); err != nil || r.Err() != nil {
			t.Fatal(err, r.Err())
		}
		return c
	}
	billing, other := connect("app1"), connect("app2")
	w.command("PAUSE DATABASE app1", "no request is running")
	w.move()
	w.command("RESUME DATABASE app1 TO new", `would stay behind.*application "billing"`)
	w.command("RESUME DATABASE app1 TO new FORCE", "result:resumed")
	wantServer(t, w.client("app1"), "NEW")
	wantServer(t, other, "OLD")
	sendBatch(t, other, "USE app1", 0)
	wantRefusal(t, other, refusal.Moved, `database "app1" is on bucket new`)
	sendBatch(t, billing, whichServer, 0)
	w.await(pauseApp1, 0, 1)
	w.command("SHOW HEALTH", "status:degraded")

	route.Bucket, route.Pooling = "", configs.PoolingTransaction
	w.Next = w.config([]string{"app2"}, []string{"app1", "app3"})
	if err := w.Reload(); err == nil || !strings.Contains(err.Error(), "RELOAD FALLBACKS 1") {
		t.Fatal(err)
	}
	if rows := nodetest.Rows(t, w.Console(t, configs.RoleAdmin), "RELOAD FALLBACKS 1"); !strings.Contains(rows[0]["changed"], "names that change servers: 1") {
		t.Fatal(rows)
	}
	wantResponseFrom(t, billing, "NEW")
	w.command("SHOW HEALTH", "status:ok")
}

func TestRouteWithoutABucketSetsOptions(t *testing.T) {
	t.Parallel()
	w := startWithConsole(t, configs.PoolingSession, func(c *configs.Config) {
		c.Routes = []configs.Route{{Database: "app*", Pooling: configs.PoolingTransaction}}
	})
	for range 6 { // more clients than connections
		wantServer(t, w.client("app1"), "OLD")
		wantServer(t, w.client("app3"), "NEW")
	}
}
