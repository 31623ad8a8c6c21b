//go:build linux

package windows

import (
	"context"
	"errors"
	"fmt"
	"testing"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

const (
	clients = 10 * limit

	errorKilled = 50014
)

// load is a node with ten times as many clients as server connections.
type load struct {
	*site
	clients []*client
	// observer reads the server's data on a replica, so that its connection is not counted.
	observer *client
}

// Each step frees the server's connections in a different way, while clients wait for them.
func testConnectionLimit(t *testing.T, m *machine) {
	l := &load{site: m.configuredSite(t, "limit")}
	l.observer = connect(t, dsn(startServer(t, sandbox.Options{ReplicaOf: l.server}).Addr().String(), nil))
	l.observer.exec(t, "CREATE TABLE orders (client int); CREATE TABLE running (n int)")
	l.serve(t)
	for range clients {
		l.clients = append(l.clients, l.connect(t, "shop"))
	}
	step := func(name string, f func(t *testing.T)) {
		if !t.Run(name, func(t *testing.T) {
			f(t)
			if peak := l.server.Stats().PeakConnections; peak != limit {
				t.Errorf("the server had up to %d connections, want %d", peak, limit)
			}
		}) {
			t.FailNow()
		}
	}
	step("clients cancel", func(t *testing.T) {
		l.interrupt(t, func(_ []*client, cancel func()) { cancel() }, func(err error) bool { return errors.Is(err, context.Canceled) })
		if logins := l.server.TotalLogins(); logins >= clients/2 {
			t.Errorf("%d server logins for %d clients: they did not share connections", logins, clients)
		}
	})
	step("clients disconnect", func(t *testing.T) {
		l.interrupt(t, func(blockers []*client, _ func()) {
			for i, c := range blockers {
				if i%2 == 0 {
					check(t, c.socket.SetLinger(0)) // RST instead of FIN
				}
				check(t, c.socket.Close())
			}
		}, failed)
	})
	step("clients are killed", func(t *testing.T) {
		l.interrupt(t, func([]*client, func()) { l.admin(t, "console", "KILL WHERE app = 'blocker'") }, func(err error) bool {
			e, ok := errors.AsType[mssql.Error](err)
			return ok && e.Number == errorKilled
		})
	})
	step("server hangs", l.testHungServer)
	step("server restarts", func(t *testing.T) {
		l.interrupt(t, func([]*client, func()) {
			addr := l.server.Addr().String()
			check(t, l.server.Crash())
			testwait.Within(t, hangTimeout, "the server has no connections", func() bool { return l.server.Stats().Connections == 0 })
			check(t, l.server.Restart(addr))
		}, failed)
	})
}

func failed(err error) bool { return err != nil }

// interrupt tests one way of ending requests while the pool is full. It blocks every server
// connection with a long WAITFOR, and lets all other clients queue. It then calls end to interrupt
// the blocking requests. Each of those must return an error for which expected(err) is true, and
// every queued transaction must commit.
func (l *load) interrupt(t *testing.T, end func(blockers []*client, cancel func()), expected func(error) bool) {
	l.observer.exec(t, "DELETE running")
	var blockers []*client
	for range limit {
		blockers = append(blockers, l.connect(t, "blocker"))
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	results := make(chan error, limit)
	for _, c := range blockers {
		go func() { results <- c.try(ctx, "INSERT running VALUES (1); WAITFOR DELAY '01:00:00'") }()
	}
	testwait.Within(t, hangTimeout, "the requests run", func() bool { return l.observer.number(t, "SELECT COUNT(*) FROM running") == limit })
	awaitOrders := l.queueOrders(t)
	end(blockers, cancel)
	for range blockers {
		if err := <-results; !expected(err) {
			t.Errorf("an interrupted request returned %v", err)
		}
	}
	awaitOrders()
}

// queueOrders starts a transaction on each client, and returns when all are queued. The
// returned function checks that each transaction committed exactly once.
func (l *load) queueOrders(t *testing.T) (await func()) {
	l.observer.exec(t, "DELETE orders")
	results := make(chan error, clients)
	for i, c := range l.clients {
		go func() {
			err := c.try(t.Context(), fmt.Sprintf("BEGIN TRANSACTION; INSERT orders VALUES (%d)", i))
			results <- errors.Join(err, c.try(t.Context(), "COMMIT"))
		}()
	}
	l.awaitMetric(t, "proxy_queue_length", clients)
	return func() {
		for range clients {
			check(t, <-results)
		}
		if rows, distinct := l.observer.number(t, "SELECT COUNT(*) FROM orders"), l.observer.number(t, "SELECT COUNT(DISTINCT client) FROM orders"); rows != clients || distinct != clients {
			t.Errorf("%d orders of %d clients, want %d", rows, distinct, clients)
		}
	}
}

// A closed connection keeps its slot until the server closes it too. That depends on
// socket calls that differ on Windows.
func (l *load) testHungServer(t *testing.T) {
	for _, batch := range []string{"BEGIN TRANSACTION; SELECT COUNT(*) FROM orders", "COMMIT"} { // opens every connection
		for _, c := range l.clients[:limit] {
			c.exec(t, batch)
		}
	}
	l.awaitMetric(t, "proxy_connections_idle", limit)
	wake, err := l.server.Hang()
	check(t, err)
	defer wake()
	l.admin(t, "console", "RECONNECT")
	l.awaitMetric(t, "proxy_connections_unanswered", limit)
	awaitOrders := l.queueOrders(t)
	wake()
	awaitOrders()
}
