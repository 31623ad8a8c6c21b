package node_test

import (
	"database/sql"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// A server outage of some seconds under load delays clients. Only those with a request in progress,
// or with a connection in session pooling, get an error. All are served once the server recovers;
// the bucket's tests check how soon, in virtual time.
func TestServerAwayUnderLoad(t *testing.T) {
	t.Parallel()
	const clients = 20
	away := 10 * time.Second
	if testing.Short() {
		away = 2 * time.Second
	}
	for _, pooling := range []configs.PoolingMode{configs.PoolingTransaction, configs.PoolingSession} {
		t.Run(string(pooling), func(t *testing.T) {
			t.Parallel()
			// A separate address keeps other connections from taking the port during the outage.
			s, err := sandbox.Start(sandbox.Options{Addr: "127.0.0.41:0", Logins: map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}}, Databases: []string{"app1"}})
			if err != nil {
				t.Fatal(err)
			}
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, clients, "app1"))
			c.Proxy.Pooling, c.Proxy.QueueTimeout = pooling, away+testwait.Timeout
			n := nodetest.Start(t, c)

			var (
				mu         sync.Mutex
				gone, back time.Time // start and end of the outage
				noticed    time.Time // when the node had dropped its connections to the server
				served     = map[int]time.Time{}
				hit        int // number of errors of clients that had a request or connection at the server
			)
			stop, wg := make(chan struct{}), sync.WaitGroup{}
			end := sync.OnceFunc(func() { close(stop); wg.Wait() })
			defer end()
			for i := range clients {
				wg.Go(func() {
					var client *sql.DB
					var opened time.Time
					for {
						select {
						case <-stop:
							if client != nil {
								_ = client.Close()
							}
							return
						case <-time.After(5 * time.Millisecond):
						}
						start := time.Now()
						if client == nil {
							client, opened = n.Open(t, "app1"), start
							client.SetMaxOpenConns(1)
						}
						var got int
						err := client.QueryRowContext(t.Context(), "SELECT 1").Scan(&got)
						mu.Lock()
						switch atServer := start; {
						case err == nil:
							served[i] = time.Now()
						default:
							if pooling == configs.PoolingSession {
								atServer = opened
							}
							if hit++; gone.IsZero() || !noticed.IsZero() && atServer.After(noticed) {
								t.Errorf("client %d, %v after the server went, %v for the request: %v", i, time.Since(gone), time.Since(start), err)
							}
							_ = client.Close()
							client = nil
						}
						mu.Unlock()
					}
				})
			}
			all := func(since *time.Time) func() bool {
				return func() bool {
					mu.Lock()
					defer mu.Unlock()
					for i := range clients {
						if !served[i].After(*since) {
							return false
						}
					}
					return true
				}
			}
			nodetest.Eventually(t, "all are served", all(&back))
			address := s.Addr().String()
			mu.Lock()
			gone = time.Now()
			mu.Unlock()
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			nodetest.Eventually(t, "the node has no connection left", func() bool {
				open, ok := n.Metric(t, `proxy_connections_open{bucket_id="bucket-001"}`)
				return ok && open == 0
			})
			mu.Lock()
			noticed = time.Now()
			mu.Unlock()
			testwait.Pause(t.Context(), away)
			s, err = sandbox.Start(sandbox.Options{Addr: address, Logins: map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}}, Databases: []string{"app1"}})
			if err != nil {
				t.Fatal(err)
			}
			defer nodetest.MustClose(t, s)
			back = time.Now()
			nodetest.Eventually(t, "all are served again", all(&back))
			t.Logf("all are served %v after the server's return", time.Since(back))
			end()
			t.Logf("%d errors, all of requests that were at the server", hit)
		})
	}
}

// A server whose connection limit is below the bucket's rejects logins when it is full. Requests
// and logins then wait for a connection, and /health reports the cause.
func TestServerWithoutRoom(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{MaxConnections: 2})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	n := nodetest.Start(t, c)
	patient := n.Conn(t, "app1")
	nodetest.One[int](t, patient, "SELECT 1")
	var holders []*sql.Tx
	for range 2 {
		holders = append(holders, nodetest.BeginHolding(t, n.Open(t, "app1")))
	}
	served := make(chan error, 2)
	go func() {
		var got int
		served <- patient.QueryRowContext(t.Context(), "SELECT 2").Scan(&got)
	}()
	go func() { served <- n.Open(t, "app1").PingContext(t.Context()) }()
	nodetest.Eventually(t, "/health says that the server is full", func() bool {
		_, h := n.Health(t)
		return h.Status == "degraded" && h.Buckets[0].Status == "full" && strings.Contains(h.Buckets[0].Error, "17809")
	})
	for _, tx := range holders {
		if err := tx.Commit(); err != nil {
			t.Error(err)
		}
	}
	for range 2 {
		if err := <-served; err != nil {
			t.Errorf("a request or a login that could wait: %v", err)
		}
	}
}

// Clients also wait if the server is already full at the node's first login.
func TestServerWithoutRoomFromTheStart(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{MaxConnections: 1})
	other := nodetest.Open(t, nodetest.DSN(s.Addr(), "app1"))
	nodetest.One[int](t, other, "SELECT 1")
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1")))
	served := make(chan error, 1)
	go func() { served <- n.Open(t, "app1").PingContext(t.Context()) }()
	nodetest.Eventually(t, "/health says that the server is full", func() bool {
		_, h := n.Health(t)
		return h.Buckets[0].Status == "full" && h.Buckets[0].Waiting == 1
	})
	nodetest.MustClose(t, other)
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// If the server is full, idle connections of other logins are closed to admit a new one.
func TestServerWithoutRoomButIdleConnections(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{MaxConnections: 1, Databases: []string{"app1", "app2"}})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1", "app2"))
	c.Proxy.QueueTimeout = 20 * time.Second
	n := nodetest.Start(t, c)
	first := n.Open(t, "app1")
	nodetest.One[int](t, first, "SELECT 1")
	nodetest.MustClose(t, first)
	if err := n.Open(t, "app2").PingContext(t.Context()); err != nil {
		t.Error(err)
	}
}
