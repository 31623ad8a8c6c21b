package telemetry_test

import (
	"context"
	"database/sql"
	"net"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func checkSessionMetrics(t *testing.T, seen *changedFamilies) {
	s := nodetest.Server(t, sandbox.Options{})
	c := tlsConfig(nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1")))
	c.Proxy.MaxClientConnections, c.TLS.Strict = 50, true
	n := nodetest.Start(t, c)
	m := metricChecker{t, n, seen}
	var db *sql.Conn
	m.expect("a client comes", func() {
		db = n.Conn(t, "app1", "encrypt", "true", "TrustServerCertificate", "true")
		nodetest.One[int](t, db, "SELECT 1")
	}, metricChanges{
		"proxy_connections_active": "=1", "proxy_connections_open": "=1", "proxy_connections_total status=acquired": "+1",
		"proxy_backend_dials_total result=opened": "+1", "proxy_backend_login_seconds_count": "+1",
		"proxy_queue_wait_seconds_count": "+1", "proxy_acquire_seconds_count": "+1",
		"proxy_requests_total type=sql_batch": "+1", "proxy_requests_total": "+1", "proxy_query_duration_seconds_count": "+1",
		"proxy_tds_packets_total direction=client": "+1", "proxy_tds_packets_total direction=server": "+1",
		"proxy_clients_connected": "=1", "proxy_clients_accepted_total": "+1", "proxy_login_seconds_count": "+1",
		"proxy_sessions state=idle": "=1", "proxy_sessions": "=1", "proxy_transactions_open": "=0",
		"proxy_tls_handshakes_total": "+1", "proxy_tls_certificate_expiry_timestamp_seconds": ">1",
		"proxy_clients_max": "=50", "proxy_actors kind=session": "+1", "proxy_actor_messages_total kind=bucket": "+",
	})
	m.expect("a request has three packets", func() {
		// Spans three 4096-byte packets, because the text is UTF-16.
		nodetest.One[int](t, db, "SELECT 1 --"+string(make([]byte, 5000)))
	}, metricChanges{"proxy_tds_packets_total type=sql_batch": "+3", "proxy_requests_total type=sql_batch": "+1"})
	m.expect("a procedure is called", func() { nodetest.One[int](t, db, "SELECT CAST(@p1 AS int)", 1) }, metricChanges{
		"proxy_requests_total type=rpc": "+1", "proxy_requests_total": "+1",
	})
	var tx *sql.Tx
	m.expect("a transaction begins", func() {
		tx = nodetest.Begin(t, db)
		nodetest.One[int](t, tx, "SELECT 1") // a client with an empty transaction counts as idle
	}, metricChanges{
		"proxy_requests_total type=transaction_manager": "+1", "proxy_transactions_open": "=1", "proxy_transaction_oldest_seconds": ">0",
		"proxy_sessions state=idle_in_transaction": "=1", "proxy_sessions state=idle": "=0",
	})
	m.expect("it ends", func() {
		if err := tx.Rollback(); err != nil {
			t.Fatal(err)
		}
	}, metricChanges{
		"proxy_requests_total type=transaction_manager": "+1", "proxy_transactions_open": "=0", "proxy_transaction_oldest_seconds": "=0",
		"proxy_sessions state=idle": "=1",
	})
	m.expect("a client asks for MARS", func() { logIn(t, n, 1, tds.Login7{}) }, metricChanges{"proxy_clients_mars_total": "+1"})
	m.expect("rows are loaded in bulk", func() { loadBulk(t, db) }, metricChanges{"proxy_requests_total type=bulk_load": "+1"})
	m.expect("a request is cancelled", func() { cancelRunningRequest(t, s, db) }, metricChanges{"proxy_cancels_total by=client": "+1", "proxy_cancels_total by=proxy": "+0"})
	checkDisconnectMetrics(t, s, m)
	m.expect("a client speaks no TDS", func() { hangUp(t, n, "GET / HTTP/1.1\r\n\r\n") }, metricChanges{"proxy_clients_dropped_total reason=protocol": "+1"})
	m.expect("a client trusts the certificate of nobody", func() {
		if err := n.Open(t, "app1", "encrypt", "true", "TrustServerCertificate", "false").PingContext(t.Context()); err == nil {
			t.Error("it does")
		}
	}, metricChanges{"proxy_tls_handshake_failures_total": "+1"})
	m.expect("a client speaks bad TLS", func() { hangUp(t, n, "\x16\x03\x01\x00\x05hello") }, metricChanges{
		"proxy_tls_handshake_failures_total": "+1", "proxy_clients_dropped_total reason=tls": "+1",
	})
}

// checkDisconnectMetrics checks the metrics when a client disconnects during a request.
func checkDisconnectMetrics(t *testing.T, s *sandbox.Server, m metricChecker) {
	var socket net.Conn
	c, err := mssql.NewConnector(nodetest.DSN(m.n.TDS(), "app1", "app name", "leaver"))
	if err != nil {
		t.Fatal(err)
	}
	c.Dialer = dialer(func(_ context.Context, _, addr string) (net.Conn, error) {
		socket = testnet.Dial(t, addr)
		return socket, nil
	})
	db := testdriver.OpenDB(c)
	t.Cleanup(func() { _ = db.Close() })
	nodetest.One[int](t, db, "SELECT 1")
	before := s.Stats().Requests
	failed := make(chan error, 1)
	m.expect("the server is at work", func() {
		go func() {
			_, err := db.ExecContext(context.Background(), "WAITFOR DELAY '00:00:20'")
			failed <- err
		}()
		nodetest.Eventually(t, "the query runs", func() bool { return s.Stats().Requests > before })
	}, metricChanges{"proxy_sessions state=busy": "=1"})
	m.expect("its client leaves", func() {
		_ = socket.Close()
		if err := <-failed; err == nil {
			t.Error("its request succeeded")
		}
	}, metricChanges{
		"proxy_cancels_total by=proxy": "+1", "proxy_connections_total status=released": "+1", "proxy_connections_idle": "+1",
		"proxy_backend_cleans_total kind=clean result=ok": "+1", "proxy_sessions state=busy": "=0",
	})
}

// cancelRunningRequest cancels a request that is running on the server.
func cancelRunningRequest(t *testing.T, s *sandbox.Server, db *sql.Conn) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	before, done := s.Stats().Requests, make(chan error, 1)
	go func() {
		_, err := db.ExecContext(ctx, "WAITFOR DELAY '00:00:30'")
		done <- err
	}()
	nodetest.Eventually(t, "the query runs", func() bool { return s.Stats().Requests > before })
	cancel()
	if err := <-done; err == nil {
		t.Error("it ran to its end")
	}
}

type dialer func(ctx context.Context, network, addr string) (net.Conn, error)

func (d dialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	return d(ctx, network, addr)
}

// hangUp sends a node a few bytes and waits until the node closes the connection.
func hangUp(t *testing.T, n *nodetest.Node, text string) {
	t.Helper()
	c := testnet.Dial(t, n.TDS().String())
	defer c.Close()
	_, err := c.Write([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	_ = c.SetReadDeadline(time.Now().Add(testwait.Timeout))
	for buf := make([]byte, 100); err == nil; {
		_, err = c.Read(buf)
	}
}

func loadBulk(t *testing.T, db *sql.Conn) {
	t.Helper()
	if _, err := db.ExecContext(t.Context(), "CREATE TABLE loaded (a int)"); err != nil {
		t.Fatal(err)
	}
	st, err := db.PrepareContext(t.Context(), mssql.CopyIn("loaded", mssql.BulkOptions{}, "a"))
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]any{{1}, {2}, {}} {
		if _, err := st.ExecContext(t.Context(), args...); err != nil {
			t.Fatal(err)
		}
	}
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}
}

func checkQueueMetrics(t *testing.T, seen *changedFamilies) {
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
	c.Proxy.MaxQueueSize, c.Proxy.QueueTimeout = 1, time.Hour
	n := nodetest.Start(t, c)
	m := metricChecker{t, n, seen}
	holder := n.Open(t, "app1")
	// The response arrives shortly before the request is counted.
	m.expect("one has the connection", func() { nodetest.One[int](t, holder, "SELECT 1") }, metricChanges{"proxy_queue_wait_seconds_count": "+1"})
	ping := func(ctx context.Context) chan error {
		done := make(chan error, 1)
		db := n.Open(t, "app1")
		go func() { done <- db.PingContext(ctx) }()
		return done
	}
	var waiter chan error
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	m.expect("one waits", func() { waiter = ping(ctx) }, metricChanges{
		"proxy_queue_length": "=1", "proxy_queue_oldest_wait_seconds": ">0", "proxy_queue_max": "=1", "proxy_fleet_queue_length": "=1",
		"proxy_sessions state=login": "=1",
	})
	m.expect("another finds no room", func() {
		if err := <-ping(t.Context()); err == nil {
			t.Error("it was served")
		}
	}, metricChanges{"proxy_connections_total status=rejected_queue_full": "+1", "proxy_connection_errors_total error_type=queue_full": "+1"})
	m.expect("the first leaves the queue", func() {
		leave()
		if err := <-waiter; err == nil {
			t.Error("it was served")
		}
	}, metricChanges{"proxy_connections_total status=cancelled": "+1", "proxy_queue_length": "=0", "proxy_queue_oldest_wait_seconds": "=0"})
	// In virtual time, a request can be queued and served in the same instant, which does not count as a wait.
	m.expect("one waits again", func() { waiter = ping(t.Context()) }, metricChanges{"proxy_queue_length": "=1", "proxy_queue_oldest_wait_seconds": ">0"})
	m.expect("it is served", func() {
		nodetest.MustClose(t, holder)
		if err := <-waiter; err != nil {
			t.Error(err)
		}
	}, metricChanges{"proxy_connections_total status=acquired_after_wait": "+1"})
}

func checkQueueTimeoutMetrics(t *testing.T, seen *changedFamilies) {
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 1, "app1"))
	n := nodetest.Start(t, c)
	m := metricChecker{t, n, seen}
	m.expect("one has the connection", func() { nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1") }, metricChanges{"proxy_queue_wait_seconds_count": "+1"})
	impatient := *c
	impatient.Proxy.QueueTimeout = 200 * time.Millisecond
	n.ReloadWith(t, &impatient)
	m.expect("another waits until the timeout", func() {
		if err := n.Open(t, "app1").PingContext(t.Context()); err == nil {
			t.Error("it was served")
		}
	}, metricChanges{
		"proxy_connections_total status=timeout": "+1", "proxy_connection_errors_total error_type=queue_timeout": "+1",
		"proxy_queue_length": "=0", "proxy_queue_oldest_wait_seconds": "=0", "proxy_queue_wait_seconds_count": "+1", "proxy_queue_wait_seconds_sum": "+",
	})
}

func checkObserveMetrics(t *testing.T, seen *changedFamilies) {
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
	c.Proxy.Pooling = configs.PoolingObserve
	n := nodetest.Start(t, c)
	metricChecker{t, n, seen}.expect("a session would be pinned", func() {
		nodetest.One[int](t, n.Conn(t, "app1", "app name", "shop"), "CREATE TABLE #t (a int CHECK (a > 0)) SELECT 1")
	}, metricChanges{"proxy_observed_requests_total app=shop": "+1", "proxy_observed_pins_total app=shop pin_reason=temp_table": "+1"})
	metricChecker{t, n, seen}.expect("a client is not pooled at all", func() {
		logIn(t, n, 0, tds.Login7{AppName: "shop", AtchDBFile: "app1.mdf"})
	}, metricChanges{"proxy_observed_pins_total app=shop pin_reason=attached_database_file": "+1", "proxy_connections_pinned pin_reason=attached_database_file": "=1"})
}

// logIn logs in a client that stays connected until the test ends.
func logIn(t *testing.T, n *nodetest.Node, mars byte, l tds.Login7) {
	t.Helper()
	c := n.Dial(t)
	ask := tds.PreLogin{Encryption: tds.EncryptNotSupported, MARS: mars}
	ask.Set(tds.OptVersion, tds.OptEncryption, tds.OptMARS)
	if _, err := c.PreLogin(ask); err != nil {
		t.Fatal(err)
	}
	l.Version, l.UserName, l.Password, l.Database = tds.V74, nodetest.User, nodetest.Password, "app1"
	r, err := c.SendLogin(l)
	if err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
}
