package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// A pin is visible to operators, and ends when its cause does.
func TestPinsAreExplained(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"))
	c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingTransaction, 0
	n := nodetest.Start(t, c)
	db := n.Conn(t, "app1")
	const pinned = `proxy_connections_pinned{bucket_id="bucket-001",pin_reason="temp_table"}`
	exec := func(text string) {
		t.Helper()
		if _, err := db.ExecContext(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}
	exec("CREATE TABLE #secret (a int) INSERT #secret VALUES (471147114)")
	if v, ok := n.Metric(t, pinned); !ok || v != 1 {
		t.Errorf("%s is %v, %v", pinned, v, ok)
	}
	_, page := n.Get(t, "health", "/debug/actors?kind=session&state=1&format=json")
	for _, part := range []string{`"pooling": "transaction"`, `"reason": "temp_table"`, `"name": "#secret"`, "VALUES (?)"} {
		if !strings.Contains(page, part) && !strings.Contains(strings.ReplaceAll(page, ":", ": "), part) {
			t.Errorf("%s is not in %s", part, page)
		}
	}
	if strings.Contains(page, "471147114") {
		t.Error("a literal is shown")
	}
	if leased, _ := n.Metric(t, `proxy_connections_active{bucket_id="bucket-001"}`); leased != 1 {
		t.Errorf("%v backends are held", leased)
	}
	exec("DROP TABLE #secret")
	if v, _ := n.Metric(t, pinned); v != 0 {
		t.Errorf("%s is %v when the table is dropped", pinned, v)
	}
	if v, _ := n.Metric(t, `proxy_pinning_duration_seconds_count{bucket_id="bucket-001",pin_reason="temp_table"}`); v != 1 {
		t.Errorf("%v pins have ended", v)
	}
	nodetest.Eventually(t, "the backend is given back", func() bool {
		leased, _ := n.Metric(t, `proxy_connections_active{bucket_id="bucket-001"}`)
		return leased == 0
	})
}

// Observe mode uses session pooling, and counts would-be pins.
func TestObserve(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"))
	c.Proxy.Pooling = configs.PoolingObserve
	n := nodetest.Start(t, c)
	db := n.Conn(t, "app1", "app name", "shop")
	nodetest.One[int](t, db, "SELECT 1")
	nodetest.One[int](t, db, "CREATE TABLE #t (a int) SELECT 2")
	nodetest.One[int](t, db, "SELECT 3 -- "+strings.Repeat("and so on ", 20000)+"\n EXEC sp_getapplock @Resource = 'r', @LockMode = 'Exclusive', @LockOwner = 'Session'")
	const context = `proxy_observed_pins_total{bucket_id="bucket-001",app="shop",pin_reason="session_context"}`
	nodetest.One[int](t, db, "DECLARE @v int = 1 + 1 EXEC sp_set_session_context 'tenant', @v SELECT 4")
	if v, _ := n.Metric(t, context); v != 0 {
		t.Errorf("%s is %v for a value that the server can be asked for", context, v)
	}
	nodetest.One[int](t, db, "DECLARE @k sysname = 'tenant' EXEC sp_set_session_context @k, 1 SELECT 4")
	if err := execute(t, db, "CREATE PROCEDURE dbo.quiet AS SET NOCOUNT ON"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		nodetest.One[int](t, db, "EXEC dbo.quiet SELECT 4")
	}
	for _, reason := range []string{"temp_table", "app_lock", "session_context", "stored_code"} {
		name := `proxy_observed_pins_total{bucket_id="bucket-001",app="shop",pin_reason="` + reason + `"}`
		if v, _ := n.Metric(t, name); v != 1 {
			t.Errorf("%s is %v", name, v)
		}
	}
	if v, _ := n.Metric(t, `proxy_observed_pins_total{bucket_id="bucket-001",app="shop",pin_reason="unseen_code"}`); v != 0 {
		t.Errorf("%v clients are said to be pinned by code that was not read", v)
	}
	if v, _ := n.Metric(t, `proxy_observed_requests_total{bucket_id="bucket-001",app="shop"}`); v < 3 {
		t.Errorf("%v requests were counted", v)
	}
	nodetest.Eventually(t, "only the client holds a backend, once the self-check for its #table has ended", func() bool {
		leased, _ := n.Metric(t, `proxy_connections_active{bucket_id="bucket-001"}`)
		return leased == 1
	})
}

// The next batch can read the identity value of an inserted row.
func TestIdentityInTheNextBatch(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 3, "app1"))
	c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingTransaction, 10*time.Second
	n := nodetest.Start(t, c)
	a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
	nodetest.One[int](t, a, "CREATE TABLE numbered (id int IDENTITY(1, 1), v int) SELECT 1")
	for i := range 40 {
		nodetest.One[int](t, a, "INSERT numbered (v) VALUES (1) SELECT 1")
		nodetest.One[int](t, b, "INSERT numbered (v) VALUES (1) SELECT 1")
		if got := nodetest.One[int](t, a, "SELECT CAST(@@IDENTITY AS int)"); got != 2*i+1 {
			t.Errorf("the row got %d instead of %d", got, 2*i+1)
		}
		if got := nodetest.One[int](t, b, "SELECT CAST(@@IDENTITY AS int)"); got != 2*i+2 {
			t.Errorf("the row got %d instead of %d", got, 2*i+2)
		}
	}
}

// Routes and buckets can have their own pooling settings, also after a reload.
func TestPoolingOfRoutes(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 6, "app1"))
	c.Pool.IdentityHold = 0
	c.Routes = []configs.Route{
		{AppName: "shared", Bucket: "bucket-001", Pooling: configs.PoolingTransaction},
		{AppName: "careless", Bucket: "bucket-001", Pooling: configs.PoolingTransaction, Pins: &configs.Pins{Silence: []string{"temp_table"}}},
		{AppName: "careful", Bucket: "bucket-001", Pooling: configs.PoolingTransaction, Pins: &configs.Pins{Raise: []string{"set_option", "unseen_code"}}},
		{AppName: "watched", Bucket: "bucket-001", Pooling: configs.PoolingObserve},
	}
	c.DefaultBucket = "bucket-001"
	n := nodetest.Start(t, c)
	// held reports whether a client keeps its backend after a batch.
	held := func(app, batch string) bool {
		t.Helper()
		nodetest.Eventually(t, "the last one has left", func() bool { return len(n.Sessions(t, "bucket-001")) == 0 })
		db := n.Open(t, "app1", "app name", app)
		defer func() { _ = db.Close() }()
		nodetest.One[int](t, db, batch)
		var holds bool
		nodetest.Eventually(t, "it is idle", func() bool {
			for _, s := range n.Sessions(t, "bucket-001") {
				if s.App == app && s.Phase == "idle" {
					holds = s.BackendPID != 0
					return true
				}
			}
			return false
		})
		return holds
	}
	for _, tt := range []struct {
		app, batch string
		want       bool
	}{
		{"other", "SELECT 1", true},
		{"shared", "SELECT 1", false},
		{"shared", "CREATE TABLE #t (a int) SELECT 1", true},
		{"shared", "SET NOCOUNT ON SELECT 1", false},
		{"shared", "EXEC('SELECT 1')", false},
		{"careless", "CREATE TABLE #t (a int) SELECT 1", false},
		{"careful", "SELECT 1", false},
		{"careful", "SET NOCOUNT ON SELECT 1", true},
		{"careful", "DECLARE @s nvarchar(20) = N'SELECT 1' EXEC(@s)", true},
		{"watched", "SELECT 1", true},
	} {
		if got := held(tt.app, tt.batch); got != tt.want {
			t.Errorf("%s: %s: a backend is held: %v, want %v", tt.app, tt.batch, got, tt.want)
		}
	}
	now := *c
	now.Proxy.Pooling = configs.PoolingTransaction
	now.Routes = []configs.Route{{AppName: "shared", Bucket: "bucket-001", Pooling: configs.PoolingSession}}
	n.ReloadWith(t, &now)
	if held("other", "SELECT 1") {
		t.Error("after the reload: a backend is held by a client of no route")
	}
	if !held("shared", "SELECT 1") {
		t.Error("after the reload: no backend is held by one of session pooling")
	}
}

// reasons returns all pin reasons.
func reasons() (all []statement.Reason) {
	for r := statement.NoReason + 1; r.String() != "unknown"; r++ {
		all = append(all, r)
	}
	return all
}

// Package configs lists the same pin reasons as package statement.
func TestConfiguredReasons(t *testing.T) {
	t.Parallel()
	for _, r := range reasons() {
		name := r.String()
		_, fixed := configs.FixedReasons[name]
		silenceable := slices.Contains(configs.SilenceableReasons, name)
		if silenceable != r.CanBeSilenced() || fixed == silenceable {
			t.Errorf("%s: in the lists %v and %v, can be silenced: %v", name, silenceable, fixed, r.CanBeSilenced())
		}
		if got := slices.Contains(configs.RaisableReasons, name); got != r.CanBeRaised() {
			t.Errorf("%s: in the list %v, can be raised %v", name, got, r.CanBeRaised())
		}
	}
	if n := len(configs.SilenceableReasons) + len(configs.FixedReasons); n != len(reasons()) {
		t.Errorf("%d reasons in the lists, there are %d", n, len(reasons()))
	}
}
