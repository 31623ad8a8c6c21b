package node_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

func TestUnknownTargetIs4060(t *testing.T) {
	t.Parallel()
	s1, s2 := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{Databases: []string{"app2"}})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s1, 5, "app1"), nodetest.Bucket("bucket-002", s2, 5, "app2")))
	if got := nodetest.One[string](t, n.Conn(t, "app1"), "SELECT DB_NAME()"); got != "app1" {
		t.Errorf("database %q", got)
	}
	if got := nodetest.One[string](t, n.Conn(t, "app2"), "SELECT DB_NAME()"); got != "app2" {
		t.Errorf("database %q", got)
	}
	err := n.Open(t, "app3").PingContext(t.Context())
	if nodetest.SQLError(err) != 4060 && nodetest.SQLError(err) != 50002 {
		t.Errorf("unknown database: %v", err)
	}
	if s1.Stats().TotalLogins != 1 || s2.Stats().TotalLogins != 1 {
		t.Errorf("logins: %d and %d, one each was to be expected", s1.Stats().TotalLogins, s2.Stats().TotalLogins)
	}
}

func TestReloadLeavesOthersAlone(t *testing.T) {
	t.Parallel()
	s1, s2, s3 := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{Databases: []string{"app2"}}), nodetest.Server(t, sandbox.Options{Databases: []string{"app3"}})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s1, 5, "app1"), nodetest.Bucket("bucket-002", s2, 5, "app2")))
	kept, removed := n.Conn(t, "app1"), n.Conn(t, "app2")
	before := nodetest.One[int](t, kept, "SELECT SESSION_ID()")
	nodetest.One[int](t, removed, "SELECT 1")

	n.ReloadWith(t, nodetest.Config(nodetest.Bucket("bucket-001", s1, 2, "app1"), nodetest.Bucket("bucket-003", s3, 5, "app3")))
	if after := nodetest.One[int](t, kept, "SELECT SESSION_ID()"); after != before {
		t.Errorf("session of an unchanged server changed from %d to %d", before, after)
	}
	nodetest.One[int](t, removed, "SELECT 1") // connected clients may finish
	if got := nodetest.One[string](t, n.Conn(t, "app3"), "SELECT DB_NAME()"); got != "app3" {
		t.Errorf("new bucket: database %q", got)
	}
	if err := n.Open(t, "app2").PingContext(t.Context()); err == nil {
		t.Error("a login to the removed bucket succeeded")
	}
	if v, _ := n.Metric(t, `proxy_connections_max{bucket_id="bucket-001"}`); v != 2 {
		t.Errorf("limit is %v, 2 was set", v)
	}
	if _, there := n.Metric(t, `proxy_connections_max{bucket_id="bucket-002"}`); there {
		t.Error("the removed bucket still has metrics")
	}
}

func TestDrainWaitsForTransactions(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
	c.ShutdownTimeout = time.Hour // only the end of the transaction ends the drain
	n := nodetest.Start(t, c)
	idle, busy := n.Conn(t, "app1"), n.Conn(t, "app1")
	nodetest.One[int](t, idle, "SELECT 1")
	tx := nodetest.Begin(t, busy)
	if _, err := tx.ExecContext(t.Context(), "CREATE TABLE drained (a int)"); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { n.Drain(); close(done) }()
	nodetest.Eventually(t, "the idle client is closed", func() bool {
		return idle.PingContext(context.WithoutCancel(t.Context())) != nil
	})
	if code, _ := n.Get(t, "health", "/health/ready"); code != http.StatusServiceUnavailable {
		t.Errorf("ready says %d while draining", code)
	}
	if _, err := tx.ExecContext(t.Context(), "INSERT drained VALUES (1)"); err != nil {
		t.Error("in the transaction:", err)
	}
	if err := tx.Commit(); err != nil {
		t.Error("commit:", err)
	}
	select {
	case <-done:
	case <-time.After(testwait.Timeout):
		t.Fatal("the drain does not end")
	}
	nodetest.Eventually(t, "the server has no sessions left", func() bool { return s.Sessions() == 0 })
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	if got := nodetest.One[int](t, direct, "SELECT COUNT(*) FROM drained"); got != 1 {
		t.Errorf("%d rows were committed, not 1", got)
	}
}

func TestKilledBackendIsTold(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1")))
	c := n.Conn(t, "app1")
	spid := nodetest.One[int](t, c, "SELECT SESSION_ID()")
	before, running := s.Stats().Requests, make(chan error, 1)
	go func() {
		_, err := c.ExecContext(t.Context(), "WAITFOR DELAY '00:00:30'")
		running <- err
	}()
	nodetest.Eventually(t, "the query runs", func() bool { return s.Stats().Requests > before })
	s.KillSession(spid)
	if err := <-running; err == nil {
		t.Error("the query of a killed session succeeded")
	}
	nodetest.Eventually(t, "the slot is free", func() bool {
		v, _ := n.Metric(t, `proxy_connections_open{bucket_id="bucket-001"}`)
		return v == 0
	})
	nodetest.One[int](t, n.Open(t, "app1"), "SELECT 1")
}

func TestDyingServerIsNoticedWhileIdle(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1")))
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1") // the idle client keeps its backend
	pooled := n.Open(t, "app1")
	nodetest.One[int](t, pooled, "SELECT 1")
	_ = pooled.Close()
	nodetest.Eventually(t, "one is pooled", func() bool {
		v, _ := n.Metric(t, `proxy_connections_idle{bucket_id="bucket-001"}`)
		return v == 1
	})
	s.KillAll()
	nodetest.Eventually(t, "no connection is counted, no client connected", func() bool {
		v, _ := n.Metric(t, `proxy_connections_open{bucket_id="bucket-001"}`)
		return v == 0 && n.Clients() == 0
	})
}

func TestEndpoints(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1")))
	c := n.Conn(t, "app1", "app name", "endpoints")
	nodetest.One[int](t, c, "SELECT 1")
	for _, path := range []string{"/health", "/health/live", "/health/ready"} {
		if code, body := n.Get(t, "health", path); code != http.StatusOK {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
	// The root path lists the routes, but does not pass a load balancer's health check.
	for port, want := range map[string]string{"health": "/debug/actors", "metrics": "/metrics"} {
		if code, body := n.Get(t, port, "/"); code != http.StatusNotFound || !strings.Contains(body, want) {
			t.Errorf("/ of the port for %s: %d %s", port, code, body)
		}
	}
	var body string
	// The client counts as idle only shortly after its response.
	nodetest.Eventually(t, "the client is idle again", func() bool {
		_, body = n.Get(t, "health", "/debug/actors?kind=session&state=1&bucket=bucket-001")
		return strings.Contains(body, `"phase": "idle"`)
	})
	var rep struct {
		Actors []struct {
			ID    uint64 `json:"id"`
			State struct {
				App   string `json:"app"`
				Phase string `json:"phase"`
				User  string `json:"user"`
			} `json:"state"`
		} `json:"actors"`
	}
	if err := json.Unmarshal([]byte(body), &rep); err != nil {
		t.Fatal(err)
	}
	if len(rep.Actors) != 1 || rep.Actors[0].State.App != "endpoints" || rep.Actors[0].State.Phase != "idle" || rep.Actors[0].State.User != nodetest.User {
		t.Errorf("actors: %+v", rep.Actors)
	}
	if code, page := n.Get(t, "health", "/debug/actors?format=html"); code != http.StatusOK || !strings.Contains(page, "<h1 id=\"node\">node-1</h1>") {
		t.Errorf("page: %d", code)
	}
	if code, _ := n.Get(t, "health", "/debug/actors?id=999999"); code != http.StatusNotFound {
		t.Errorf("unknown id: %d", code)
	}
	if code, _ := n.Get(t, "health", "/debug/actors?kind=session&sort=beauty"); code != http.StatusBadRequest {
		t.Errorf("unknown order: %d", code)
	}
	if strings.Contains(body, nodetest.Password) {
		t.Error("a password is shown")
	}
	kill(t, n, rep.Actors[0].ID)
	nodetest.Eventually(t, "the client is gone", func() bool { return n.Clients() == 0 })
}

func kill(t *testing.T, n *nodetest.Node, id uint64) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, "http://"+n.Addr("health").String()+"/debug/actors?id="+strconv.FormatUint(id, 10), nil)
	if err != nil {
		t.Fatal(err)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		t.Errorf("kill answered %d", resp.StatusCode)
	}
}

func TestDebugNeedsTokenOnceThereIsOne(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
	c.Admin.Token = "0123456789abcdef0123456789abcdef"
	n := nodetest.Start(t, c)
	if code, _ := n.Get(t, "health", "/debug/actors"); code != http.StatusForbidden {
		t.Errorf("without token: %d", code)
	}
	if code, _ := n.Get(t, "health", "/debug/actors?token=wrong"); code != http.StatusForbidden {
		t.Errorf("with a wrong token: %d", code)
	}
	if code, _ := n.Get(t, "health", "/debug/actors?token=0123456789abcdef0123456789abcdef"); code != http.StatusOK {
		t.Errorf("with the token: %d", code)
	}
}

// Logins of the console have the same roles over HTTP.
func TestRolesOverHTTP(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
	c.Admin.Token, c.Admin.MetricsToken, c.Admin.Database = "0123456789abcdef0123456789abcdef", "for-the-scraper-alone", "sluice"
	c.Admin.Users = []configs.AdminUser{
		{User: "watch", Password: "w", Roles: []string{configs.RoleStats}},
		{User: "operate", Password: "o", Roles: []string{configs.RoleOperator}},
		{User: "admin", Password: "a", Roles: []string{configs.RoleAdmin}},
	}
	n := nodetest.Start(t, c)
	n.Next = c
	ask := func(method, port, path string, login func(*http.Request)) int {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.Addr(port).String()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		login(r)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer nodetest.MustClose(t, resp.Body)
		return resp.StatusCode
	}
	as := func(user, password string) func(*http.Request) {
		return func(r *http.Request) { r.SetBasicAuth(user, password) }
	}
	bearer := func(token configs.Secret) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token.Reveal()) }
	}
	nobody := func(*http.Request) {}
	for _, tc := range []struct {
		name  string
		login func(*http.Request)
		want  [4]int // status codes for viewing, killing an unknown client, reloading and scraping
	}{
		{"nobody", nobody, [4]int{401, 401, 401, 401}},
		{"a wrong password", as("admin", "w"), [4]int{403, 403, 403, 403}},
		{"stats", as("Watch", "w"), [4]int{200, 403, 403, 200}},
		{"operator", as("operate", "o"), [4]int{200, 404, 403, 200}},
		{"admin", as("admin", "a"), [4]int{200, 404, 200, 200}},
		{"admin.token", bearer(c.Admin.Token), [4]int{200, 404, 200, 200}},
		{"admin.metrics_token", bearer(c.Admin.MetricsToken), [4]int{403, 403, 403, 200}},
	} {
		got := [4]int{
			ask("GET", "health", "/debug/actors", tc.login), ask("DELETE", "health", "/debug/actors?id=999999", tc.login),
			ask("POST", "health", "/debug/reload", tc.login), ask("GET", "metrics", "/metrics", tc.login),
		}
		if got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
	if n := strings.Count(n.Log.String(), `msg="console login failed" user=admin`); n != 4 {
		t.Errorf("%d wrong passwords are in the log, want 4", n)
	}
}
