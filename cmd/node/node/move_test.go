package node_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// twoServers is a node whose database app1 is on the server OLD, and can be moved to NEW.
type twoServers struct {
	*nodetest.Node
	t        *testing.T
	from, to *sandbox.Server
	change   func(*configs.Config)
}

func startTwoServers(t *testing.T, mode configs.PoolingMode, to sandbox.Options, change func(*configs.Config)) *twoServers {
	t.Helper()
	if to.ServerName = "NEW"; to.Databases == nil {
		to.Databases = []string{"app1", "app3"}
	}
	w := &twoServers{t: t, from: nodetest.Server(t, sandbox.Options{ServerName: "OLD", Databases: []string{"app1", "app2", "logs"}}), to: nodetest.Server(t, to)}
	w.change = func(c *configs.Config) {
		c.Proxy.Pooling, c.DefaultBucket, c.Proxy.QueueTimeout = mode, "old", time.Minute
		c.ConfirmRedirects = false // these tests show what clients see after an unpaused move; see startGuarded
		if change != nil {
			change(c)
		}
	}
	w.Node = nodetest.Start(t, w.config([]string{"app1", "app2"}, []string{"app3"}))
	return w
}

func (w *twoServers) config(from, to []string) *configs.Config {
	c := nodetest.Config(nodetest.Bucket("old", w.from, 5, from...), nodetest.Bucket("new", w.to, 5, to...))
	w.change(c)
	return c
}

func (w *twoServers) move() { w.ReloadWith(w.t, w.config([]string{"app2"}, []string{"app1", "app3"})) }

var pauseApp1 = session.Pause{Kind: session.PauseDatabase, Name: "APP1"}

func (w *twoServers) pause(p ...session.Pause) { w.Status().Sessions.SetHolds(p, nil) }

// count counts the clients of a pause, without waiting for the active ones.
func (w *twoServers) count(p session.Pause) session.PausedClients {
	ended, cancel := context.WithCancel(w.t.Context())
	cancel()
	return w.Status().Sessions.AwaitQuiet(ended, []session.Pause{p})[0]
}

func (w *twoServers) await(p session.Pause, active, waiting int) {
	w.t.Helper()
	nodetest.Eventually(w.t, fmt.Sprintf("%d clients are active and %d wait", active, waiting), func() bool {
		n := w.count(p)
		return n.Active == active && n.Waiting == waiting
	})
}

func (w *twoServers) dial() *tdstest.Client {
	w.t.Helper()
	c := w.Dial(w.t)
	ask := tds.PreLogin{Encryption: tds.EncryptNotSupported}
	ask.Set(tds.OptVersion, tds.OptEncryption)
	if _, err := c.PreLogin(ask); err != nil {
		w.t.Fatal(err)
	}
	return c
}

func (w *twoServers) client(database string) *tdstest.Client {
	w.t.Helper()
	c := w.dial()
	if r, err := c.SendLogin(login(database)); err != nil || r.Err() != nil {
		w.t.Fatal(err, r.Err())
	}
	return c
}

const whichServer = "SELECT CASE WHEN @@SERVERNAME = 'OLD' THEN 1 ELSE 2 END"

func wantServer(t *testing.T, c *tdstest.Client, name string) {
	t.Helper()
	sendBatch(t, c, whichServer, 0)
	wantResponseFrom(t, c, name)
}

func wantResponseFrom(t *testing.T, c *tdstest.Client, name string) {
	t.Helper()
	r, err := c.Read()
	if err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	got, err := tds.Texts(r.Message.Payload, tds.V74, false)
	if want := map[string]string{"OLD": "1", "NEW": "2"}[name]; err != nil || len(got) != 1 || got[0] != want {
		t.Fatalf("the answer is %v, %v; want that of %s", got, err, name)
	}
}

func sendBatch(t *testing.T, c *tdstest.Client, text string, status tds.Status) {
	t.Helper()
	if err := c.Batch(text, status); err != nil {
		t.Fatal(err)
	}
}

func wantRefusal(t *testing.T, c *tdstest.Client, cause refusal.Cause, words string) {
	t.Helper()
	r, err := c.Read()
	var e *tds.ServerError
	if err != nil || !errors.As(r.Err(), &e) || e.Number != int32(cause) || !strings.Contains(e.Text, words) {
		t.Fatalf("got %v, %v; want %v with %q", err, r.Err(), cause, words)
	}
}

func inBothModes(t *testing.T, test func(*testing.T, configs.PoolingMode)) {
	t.Helper()
	for _, mode := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

func TestClientsFollowTheirDatabase(t *testing.T) {
	t.Parallel()
	w := startTwoServers(t, configs.PoolingTransaction, sandbox.Options{}, nil)
	plain, deferred, open, other, stream := w.client("app1"), w.client("app1"), w.client("app1"), w.client("app2"), loginWithMARS(t, w.Node, "app1")()
	run(t, plain, "SET DATEFIRST 3")
	if err := deferred.TransMgr(tds.TransMgr{Type: tds.TMBegin}); err != nil {
		t.Fatal(err)
	}
	if _, err := deferred.Read(); err != nil {
		t.Fatal(err)
	}
	run(t, open, beginOnServer)
	prepared := w.Conn(t, "app1")
	var handle int32
	if _, err := prepared.ExecContext(t.Context(), "sp_prepare", sql.Named("handle", sql.Out{Dest: &handle}), sql.Named("params", "@n int"), sql.Named("stmt", "SELECT @@SERVERNAME + CAST(@n AS varchar)")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*tdstest.Client{plain, open, other, stream} {
		wantServer(t, c, "OLD")
	}
	w.move()
	for _, c := range []*tdstest.Client{plain, deferred, stream} {
		wantServer(t, c, "NEW")
	}
	if got := queryInt(t, plain, "SELECT @@DATEFIRST + 0") + queryInt(t, deferred, "SELECT @@TRANCOUNT"); got != "31" {
		t.Errorf("DATEFIRST and the transaction count are %s", got)
	}
	if got := nodetest.One[string](t, prepared, "sp_execute", handle, 7); got != "NEW7" {
		t.Errorf("the prepared statement returns %q", got)
	}
	wantServer(t, other, "OLD")
	wantServer(t, open, "OLD")
	if err := open.TransMgr(tds.TransMgr{Type: tds.TMCommit, BeginNext: true}); err != nil {
		t.Fatal(err)
	}
	if r, err := open.Read(); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	wantServer(t, open, "NEW")

	w.ReloadWith(t, w.Config)
	wantServer(t, plain, "OLD")
}

func TestMappedClientsFollowWithTheNewBucketsLogin(t *testing.T) {
	t.Parallel()
	w := startTwoServers(t, configs.PoolingTransaction, sandbox.Options{Logins: map[string]sandbox.Login{"pool": {Password: "other"}}}, func(c *configs.Config) {
		c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, nodetest.Password
		c.Buckets[1].Username, c.Buckets[1].Password = "pool", "other"
		c.Auth.Mode = configs.AuthMapped
		c.Auth.Users = []configs.User{{User: "free", Password: nodetest.Password}, {User: "bound", Password: nodetest.Password, Buckets: []string{"old"}}}
	})
	free, bound := w.Conn(t, "app1", "user", "free"), w.Conn(t, "app1", "user", "bound")
	w.move()
	if got := nodetest.One[string](t, free, "SELECT SUSER_NAME() + @@SERVERNAME"); got != "poolNEW" {
		t.Errorf("got %q", got)
	}
	_, err := bound.ExecContext(t.Context(), "SELECT 1")
	if err == nil {
		t.Fatal("a user of the old bucket only has followed")
	}
	nodetest.Eventually(t, "the error or the log has the reason", func() bool {
		return strings.Contains(w.Log.String()+err.Error(), "is not allowed to access that bucket")
	})
}

func TestClientsThatCannotFollowAreDisconnected(t *testing.T) {
	t.Parallel()
	const tx, own = configs.PoolingTransaction, configs.PoolingSession
	for name, c := range map[string]struct {
		mode                   configs.PoolingMode
		to                     sandbox.Options
		database               string
		before, after, request string
		words                  string
	}{
		"session pooling":      {mode: own, database: "app1", words: "whole session"},
		"pinned":               {mode: tx, database: "app1", before: "CREATE TABLE #t (n int)" + nodetest.KeepingPin, words: "pinned"},
		"other password":       {mode: tx, database: "app1", to: sandbox.Options{Logins: map[string]sandbox.Login{nodetest.User: {Password: "x"}}}, words: "rejected the login"},
		"other packet size":    {mode: tx, database: "app1", to: sandbox.Options{PacketSizeMax: 2048}, words: "differs"},
		"left by USE":          {mode: tx, database: "app1", before: "USE tempdb", words: "another database"},
		"entered by USE":       {mode: tx, database: "app2", before: "USE app1", words: `"app1" is on bucket new`},
		"entered, session":     {mode: own, database: "app2", before: "PRINT 1 USE app1", words: `"app1" is on bucket new`},
		"enters":               {mode: tx, database: "app2", request: "USE app1 SELECT 1", words: `"app1" is on bucket new`},
		"enters, session":      {mode: own, database: "app2", request: " use [app1]; SELECT 1", words: `"app1" is on bucket new`},
		"passes through":       {mode: tx, database: "app2", request: "USE app1 SELECT 1 USE app2", words: `"app1" is on bucket new`},
		"passes, session":      {mode: own, database: "app2", request: "/* x */ SELECT 1 USE app1 SELECT 1 USE app2", words: `"app1" is on bucket new`},
		"in a transaction":     {mode: tx, database: "app2", after: beginOnServer, request: "USE app1", words: `"app1" is on bucket new`},
		"after a lone BEGIN":   {mode: tx, database: "app2", after: "BEGIN TRAN", request: "USE app1", words: `"app1" is on bucket new`},
		"transaction, session": {mode: own, database: "app2", after: "BEGIN TRAN", request: "USE app1", words: `"app1" is on bucket new`},
		"default database":     {mode: tx, words: `"app1" is on bucket new`},
		"default, session":     {mode: own, words: `"app1" is on bucket new`},
		"chained":              {mode: tx, database: "app1", before: beginOnServer, after: "COMMIT " + beginOnServer, words: "another transaction"},
		"chained, session":     {mode: own, database: "app1", before: "BEGIN TRAN", after: "COMMIT BEGIN TRAN", words: "another transaction"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startTwoServers(t, c.mode, c.to, nil)
			client := w.client(c.database)
			run(t, client, cmp.Or(c.before, "SELECT 1"))
			w.move()
			if c.after != "" {
				run(t, client, c.after)
			}
			sendBatch(t, client, cmp.Or(c.request, "SELECT 1"), 0)
			wantRefusal(t, client, refusal.Moved, c.words)
			nodetest.Eventually(t, "the client is disconnected", func() bool { return w.Clients() == 0 })
		})
	}
}

func TestClientWaitsOutALoginErrorOfItsNewServer(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		w := startTwoServers(t, configs.PoolingTransaction, sandbox.Options{}, nil)
		c := w.client("app1")
		w.to.SetRole(sandbox.RoleMirror)
		w.move()
		sendBatch(t, c, whichServer, 0)
		nodetest.Eventually(t, "the status names the error", func() bool {
			return slices.ContainsFunc(w.Status().Health().Buckets, func(b status.BucketHealth) bool {
				return b.ID == "new" && b.Status == "failing" && strings.Contains(b.Error, "954")
			})
		})
		w.to.SetRole(sandbox.RolePrimary)
		wantResponseFrom(t, c, "NEW")
	})
}

func TestClientsStayIfTheirWritesCannotSplit(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startTwoServers(t, mode, sandbox.Options{}, nil)
		c, unlisted := w.client("app1"), w.client("app2")
		run(t, c, "CREATE TABLE #t (n int)"+nodetest.KeepingPin)
		run(t, unlisted, "USE logs")

		noRoute := w.config([]string{"app2"}, []string{"app3"})
		noRoute.DefaultBucket = ""
		w.ReloadWith(t, noRoute)
		wantServer(t, c, "OLD")

		sameServer := w.config([]string{"app2"}, []string{"app3"})
		sameServer.Buckets, sameServer.DefaultBucket = append(sameServer.Buckets, nodetest.Bucket("twin", w.from, 5, "app1")), "twin"
		w.ReloadWith(t, sameServer)
		wantServer(t, c, "OLD")
		wantServer(t, unlisted, "OLD")
	})
}

// A client may stay if its new bucket has the server that the client really uses, whatever its bucket had at the login.
func TestClientsStayOnlyOnTheServerOfTheirNewBucket(t *testing.T) {
	t.Parallel()
	w := startTwoServers(t, configs.PoolingTransaction, sandbox.Options{}, nil)
	onOld, onNew := w.client("app1"), w.client("app1")
	run(t, onOld, "CREATE TABLE #t (n int)"+nodetest.KeepingPin)
	c := w.config([]string{"app1", "app2"}, []string{"app3"})
	c.Buckets[0] = nodetest.Bucket("old", w.to, 5, "app1", "app2")
	w.ReloadWith(t, c)
	run(t, onNew, "CREATE TABLE #t (n int)"+nodetest.KeepingPin)
	wantServer(t, onNew, "NEW")

	c = w.config([]string{"app2"}, []string{"app3"})
	c.Buckets[0] = nodetest.Bucket("old", w.to, 5, "app2")
	c.Buckets = append(c.Buckets, nodetest.Bucket("twin", w.from, 5, "app1"))
	w.ReloadWith(t, c)
	wantServer(t, onOld, "OLD")
	sendBatch(t, onNew, whichServer, 0)
	wantRefusal(t, onNew, refusal.Moved, "bucket twin")
}

func TestQueuedRequestDoesNotRunOnTheOldBucket(t *testing.T) {
	t.Parallel()
	w := startTwoServers(t, configs.PoolingTransaction, sandbox.Options{}, func(c *configs.Config) { c.Buckets[0].MaxConnections = 1 })
	moved, paused, holder := w.client("app1"), w.client("app1"), w.client("app2")
	run(t, holder, "BEGIN TRAN SELECT 1")
	queued := func(c *tdstest.Client) {
		sendBatch(t, c, whichServer, 0)
		nodetest.Eventually(t, "the request is queued", func() bool { return w.Status().Buckets()[1].Gauges.Waiting.Load() == 1 })
	}
	queued(paused)
	w.pause(pauseApp1)
	w.await(pauseApp1, 0, 1) // the queued client now waits for the pause, although no backend has become free
	if err := paused.Close(); err != nil {
		t.Fatal(err)
	}
	w.await(pauseApp1, 0, 0)
	w.pause()
	queued(moved)
	w.move()
	run(t, holder, "COMMIT")
	wantResponseFrom(t, moved, "NEW")
}

func TestPauseHoldsRequestsOutsideTransactions(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startTwoServers(t, mode, sandbox.Options{}, func(c *configs.Config) { c.Buckets[0].MaxConnections = 10 })
		open, pinned, long, other, late := w.client("app2"), w.client("app1"), w.client(""), w.client("app2"), w.dial()
		stream := loginWithMARS(t, w.Node, "app1")()
		run(t, open, beginOnServer)
		run(t, open, "USE app1")
		run(t, open, "USE app2")
		run(t, pinned, "CREATE TABLE #t (n int)"+nodetest.KeepingPin)
		w.pause(pauseApp1)
		w.await(pauseApp1, 1, 0)
		wantServer(t, open, "OLD")
		run(t, open, "COMMIT")
		wantServer(t, other, "OLD")

		sendBatch(t, pinned, whichServer+" + (SELECT COUNT(*) FROM #t)", 0)
		sendBatch(t, stream, whichServer, 0)
		sent, loggedIn := make(chan error, 1), make(chan error, 1)
		go func() { sent <- long.Batch(whichServer+strings.Repeat(" ", 50_000), 0) }()
		go func() {
			r, err := late.SendLogin(login("app1"))
			loggedIn <- errors.Join(err, r.Err())
		}()
		w.await(pauseApp1, 0, 4)
		w.pause()
		if err := errors.Join(<-sent, <-loggedIn); err != nil {
			t.Fatal(err)
		}
		for _, c := range []*tdstest.Client{pinned, stream, long} {
			wantResponseFrom(t, c, "OLD")
			wantServer(t, c, "OLD")
		}
	})
}

func TestPausedRequestCanBeCancelledAndKeepsItsReset(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startTwoServers(t, mode, sandbox.Options{}, nil)
		plain, pinned, leaves := w.client("app1"), w.client("app1"), w.client("app1")
		run(t, plain, "SET DATEFIRST 3")
		run(t, pinned, "SET DATEFIRST 3 CREATE TABLE #t (n int)"+nodetest.KeepingPin)
		pause := session.Pause{Kind: session.PauseAddress, Name: "127.0.0.0/8"}
		w.pause(pause)
		for _, c := range []*tdstest.Client{plain, pinned, leaves} {
			sendBatch(t, c, "CREATE TABLE never (n int)", tds.StatusReset)
		}
		w.await(pause, 0, 3)
		_ = leaves.Close()
		for _, c := range []*tdstest.Client{plain, pinned} {
			if err := c.Attention(); err != nil {
				t.Fatal(err)
			}
			for acknowledged := false; !acknowledged; {
				r, err := c.Read()
				if err != nil {
					t.Fatal(err)
				}
				done, _ := r.Done()
				acknowledged = done.Status&tds.DoneAttention != 0
			}
		}
		nodetest.Eventually(t, "one client has left", func() bool { return w.Clients() == 2 })
		w.pause()
		for _, c := range []*tdstest.Client{plain, pinned} {
			if got := queryInt(t, c, "SELECT @@DATEFIRST + ISNULL(OBJECT_ID('never'), 0)"); got != "7" {
				t.Errorf("got %s", got)
			}
		}
	})
}

func TestPausedRequestTimesOut(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startTwoServers(t, mode, sandbox.Options{}, nil)
		plain, pinned := w.client("app1"), w.client("app1")
		run(t, pinned, "CREATE TABLE #t (n int)"+nodetest.KeepingPin)
		impatient := w.config([]string{"app1", "app2"}, []string{"app3"})
		impatient.Proxy.QueueTimeout = 20 * time.Millisecond
		w.ReloadWith(t, impatient)
		w.pause(session.Pause{Kind: session.PauseUser, Name: nodetest.User})
		for _, c := range []*tdstest.Client{plain, pinned} {
			for _, padding := range []int{0, 40_000} {
				sendBatch(t, c, "SELECT 1"+strings.Repeat(" ", padding), 0)
				wantRefusal(t, c, refusal.ClientPaused, `an operator has paused user "sa"`)
			}
		}
		var e *tds.ServerError
		if r, err := w.dial().SendLogin(login("app1")); err != nil || !errors.As(r.Err(), &e) || e.Number != int32(refusal.ClientPaused) {
			t.Errorf("a login got %v, %v", err, r.Err())
		}
		w.ReloadWith(t, w.Config)
		w.pause()
		wantServer(t, plain, "OLD")
		run(t, pinned, "SELECT n FROM #t")
	})
}

func TestPauseNamesTheOldestTransaction(t *testing.T) {
	t.Parallel()
	w := startTwoServers(t, configs.PoolingTransaction, sandbox.Options{}, nil)
	for _, app := range []string{"blocker", "second", "third", "fourth"} {
		nodetest.BeginHolding(t, w.Conn(t, "app1", "app name", app))
	}
	w.pause(pauseApp1)
	named := w.count(pauseApp1).Example
	for _, c := range w.Sessions(t, "old") {
		if (c.ID == named) != (c.App == "blocker") {
			t.Errorf("the pause names client %d, and %s is client %d", named, c.App, c.ID)
		}
	}
}
