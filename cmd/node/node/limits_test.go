package node_test

import (
	"context"
	"database/sql"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/sandbox"
)

// The server's own session count verifies max_connections independently.
func TestWitness500ClientsOn20Connections(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{LoginDelay: 5 * time.Millisecond})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 20, "app1"))
	c.Proxy.QueueTimeout = 2 * time.Minute
	n := nodetest.Start(t, c)
	var finished atomic.Int64
	var wg sync.WaitGroup
	for range 500 {
		wg.Go(func() {
			db, err := testdriver.Open(nodetest.DSN(n.TDS(), "app1"))
			if err != nil {
				t.Error(err)
				return
			}
			defer nodetest.MustClose(t, db)
			conn, err := db.Conn(t.Context())
			if err != nil {
				t.Error("connect:", err)
				return
			}
			defer nodetest.MustClose(t, conn)
			var got int
			if err := conn.QueryRowContext(t.Context(), "WAITFOR DELAY '00:00:00.020' SELECT 42").Scan(&got); err != nil || got != 42 {
				t.Errorf("got %d, %v", got, err)
				return
			}
			finished.Add(1)
		})
	}
	wg.Wait()
	st := s.Stats()
	t.Logf("finished %d, witness: at most %d sessions, %d connections, %d logins, %d resets", finished.Load(), st.PeakSessions, st.PeakConnections, st.TotalLogins, st.Resets)
	if finished.Load() != 500 {
		t.Errorf("%d of 500 clients finished", finished.Load())
	}
	if st.PeakSessions > 20 || st.PeakConnections > 20 {
		t.Errorf("the server saw %d sessions and %d connections, 20 are allowed", st.PeakSessions, st.PeakConnections)
	}
	if st.PeakSessions < 19 {
		t.Errorf("the server saw at most %d sessions: the limit was never reached", st.PeakSessions)
	}
}

func TestFullQueueAndTimeoutSayWhy(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"))
	c.Proxy.QueueTimeout, c.Proxy.MaxQueueSize = time.Hour, 3
	n := nodetest.Start(t, c)
	for range 2 {
		nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
	}
	// refused starts logins, and waits until the given number of them have failed.
	refused := func(ctx context.Context, logins, failures int, number int32, after time.Duration) {
		t.Helper()
		results, start := make(chan error, logins), time.Now()
		for range logins {
			db := n.Open(t, "app1")
			go func() { results <- db.PingContext(ctx) }()
		}
		for range failures {
			err := <-results
			if nodetest.SQLError(err) != number || !strings.Contains(err.Error(), "bucket-001") || !strings.Contains(err.Error(), "node-1") {
				t.Errorf("got %v, want error %d with the bucket and the node", err, number)
			}
			if took := time.Since(start); took < after {
				t.Errorf("error %d after %v, want at least %v", number, took, after)
			}
		}
	}
	queued := func(want float64) func() bool {
		return func() bool { v, _ := n.Metric(t, `proxy_queue_length{bucket_id="bucket-001"}`); return v == want }
	}
	ctx, leave := context.WithCancel(t.Context())
	refused(ctx, 8, 5, 50005, 0)
	nodetest.Eventually(t, "the other three wait", queued(3))
	leave()
	nodetest.Eventually(t, "they have left", queued(0))

	impatient := *c
	impatient.Proxy.QueueTimeout = 600 * time.Millisecond
	n.ReloadWith(t, &impatient)
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second) // shorter than the default queue_timeout
	defer cancel()
	refused(ctx, 3, 3, 50004, impatient.Proxy.QueueTimeout)
	if v, _ := n.Metric(t, `proxy_connections_total{bucket_id="bucket-001",status="timeout"}`); v != 3 {
		t.Errorf("timeout counter is %v", v)
	}
}

func TestWaiterThatLeavesMakesRoom(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
	c.Proxy.MaxQueueSize = 1
	n := nodetest.Start(t, c)
	holder := n.Conn(t, "app1")
	nodetest.One[int](t, holder, "SELECT 1")

	ctx, leave := context.WithCancel(t.Context())
	gone := make(chan error, 1)
	go func() {
		db, err := testdriver.Open(nodetest.DSN(n.TDS(), "app1"))
		if err == nil {
			defer nodetest.MustClose(t, db)
			err = db.PingContext(ctx)
		}
		gone <- err
	}()
	waiting := func(want float64) func() bool {
		return func() bool {
			v, _ := n.Metric(t, `proxy_queue_length{bucket_id="bucket-001"}`)
			return v == want
		}
	}
	nodetest.Eventually(t, "one waits", waiting(1))
	leave()
	if err := <-gone; err == nil {
		t.Error("the connection that was given up succeeded")
	}
	nodetest.Eventually(t, "nobody waits", waiting(0))
	if v, _ := n.Metric(t, `proxy_connections_total{bucket_id="bucket-001",status="cancelled"}`); v != 1 {
		t.Errorf("cancelled counter is %v", v)
	}
}

// Idle connections of one login make room for another login.
func TestIdleConnectionsOfOthersAreEvicted(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{
		nodetest.User: {Password: nodetest.Password}, "second": {Password: "Other!456"},
	}})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 3, "app1")))
	for range 2 {
		var all []*sql.DB
		for range 3 {
			db := n.Open(t, "app1")
			db.SetMaxOpenConns(1)
			nodetest.One[int](t, db, "SELECT 1")
			all = append(all, db)
		}
		for _, db := range all {
			_ = db.Close()
		}
		for range 3 {
			db := n.Open(t, "app1", "user", "second", "password", "Other!456")
			nodetest.One[int](t, db, "SELECT 1")
			_ = db.Close()
		}
	}
	if st := s.Stats(); st.PeakConnections > 3 || st.PeakSessions > 3 {
		t.Errorf("the server saw %d connections, %d sessions; 3 are allowed", st.PeakConnections, st.PeakSessions)
	}
}

func TestWarmBackendCostsNoLogin(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{})
		n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1")))
		spids := map[int]bool{}
		for range 20 {
			db := n.Open(t, "app1")
			spids[nodetest.One[int](t, db, "SELECT SESSION_ID()")] = true
			_ = db.Close()
			nodetest.Eventually(t, "the backend is idle again", func() bool {
				v, _ := n.Metric(t, `proxy_connections_idle{bucket_id="bucket-001"}`)
				return v == 1
			})
		}
		if st := s.Stats(); st.TotalLogins != 1 || len(spids) != 1 {
			t.Errorf("%d logins, sessions %v; one was to be expected", st.TotalLogins, spids)
		}
		// A wrong password must be refused even if an idle backend is available.
		err := n.Open(t, "app1", "password", "wrong").PingContext(t.Context())
		if nodetest.SQLError(err) != 18456 {
			t.Errorf("wrong password: %v", err)
		}
		if st := s.Stats(); st.FailedLogins != 1 {
			t.Errorf("the server saw %d failed logins, not 1", st.FailedLogins)
		}
	})
}

// Connections opened for min_idle must be usable by the clients that arrive.
func TestMinIdleConnectionsFitClients(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{LoginDelay: 20 * time.Millisecond})
	b := nodetest.Bucket("bucket-001", s, 10, "app1")
	minIdle := 3
	b.MinIdle, b.Username, b.Password = &minIdle, nodetest.User, nodetest.Password
	n := nodetest.Start(t, nodetest.Config(b))
	idle := func(want float64) func() bool {
		return func() bool {
			v, _ := n.Metric(t, `proxy_connections_idle{bucket_id="bucket-001"}`)
			return v == want
		}
	}
	nodetest.Eventually(t, "three are idle before the first client", idle(3))
	nodetest.One[int](t, n.Conn(t, "app1", "app name", "shop"), "SELECT 1")
	nodetest.Eventually(t, "three of the client's shape are idle", func() bool { return s.Stats().TotalLogins >= 7 && idle(3)() })
	before := s.Stats().TotalLogins
	start := time.Now()
	nodetest.One[int](t, n.Conn(t, "app1", "app name", "shop"), "SELECT 1")
	if _, text := n.Get(t, "health", "/debug/actors?kind=session&state=1&sort=age"); !strings.Contains(text, `"warm": true`) {
		t.Errorf("the second client logged in again, in %v, after %d logins at the server", time.Since(start), before)
	}
}
