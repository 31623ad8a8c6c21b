package command

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/term"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/sandbox"
)

const (
	maxDemoClients = 1000
	// demoThinkTime is the interval between a client's requests. The logins are spread over one interval.
	demoThinkTime = 4 * time.Second

	demoSchema = `CREATE TABLE products (id int PRIMARY KEY, name nvarchar(40), sold int)
INSERT products VALUES (0, N'Gate', 0), (1, N'Valve', 0), (2, N'Pump', 0), (3, N'Pipe', 0)`
	demoProducts = 4
)

// openDemoDatabase returns a handle for app1. A connection that is released is closed.
func openDemoDatabase(addr net.Addr, mode configs.TLSMode) (*sql.DB, error) {
	options := url.Values{"database": {"app1"}, "app name": {"demo"}, "encrypt": {"disable"}}
	if mode != configs.TLSOff && mode != configs.TLSOn {
		options.Set("encrypt", "true")
		options.Set("TrustServerCertificate", "true")
	}
	u := url.URL{Scheme: "sqlserver", User: url.UserPassword(demoUser, demoPassword), Host: net.JoinHostPort(dialable(addr)), RawQuery: options.Encode()}
	db, err := sql.Open("sqlserver", u.String())
	if err == nil {
		db.SetMaxIdleConns(0)
	}
	return db, err
}

func createDemoSchema(server *sandbox.Server) error {
	db, err := openDemoDatabase(server.Addr(), configs.TLSOff)
	if err != nil {
		return err
	}
	_, err = db.ExecContext(context.Background(), demoSchema)
	return errors.Join(err, db.Close())
}

// demoClientLimit returns how many clients fit a file descriptor limit (0: unlimited). Both ends
// of every connection are in this process.
func demoClientLimit(files, maxConnections int) int {
	if files == 0 {
		return maxDemoClients
	}
	// 128 descriptors are set aside for listeners and for the user's own clients. perBackend is the
	// descriptors for two backends, because each of the two buckets can open maxConnections.
	const reserved, perBackend = 128, 6
	return min(maxDemoClients, max(1, (files-reserved-perBackend*maxConnections)/2))
}

// demoClients stay connected and are mostly idle, like the connections in applications' pools.
type demoClients struct {
	db                        *sql.DB
	connected, served, failed atomic.Int64
}

// run runs the given number of clients until ctx ends, and reports every second. On a terminal, it
// rewrites one line.
func (d *demoClients) run(ctx context.Context, count int, server *sandbox.Server, out io.Writer) {
	var all sync.WaitGroup
	defer all.Wait()
	start := time.Now()
	for id := range count {
		first := start.Add(demoThinkTime * time.Duration(id) / time.Duration(count))
		all.Go(func() {
			for delay := time.Until(first); sleep.For(ctx, delay); delay = demoThinkTime {
				if err := d.session(ctx, id, first); err != nil && ctx.Err() == nil {
					d.failed.Add(1)
				}
			}
		})
	}
	layout := "%s\n"
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		layout = "%-79s\r"
		defer fmt.Fprintln(out)
	}
	for since := time.Now(); sleep.For(ctx, time.Second); since = time.Now() {
		fmt.Fprintf(out, layout, fmt.Sprintf("clients %d   server connections %d   requests/s %.0f   errors %d",
			d.connected.Load(), server.Sessions(), float64(d.served.Swap(0))/time.Since(since).Seconds(), d.failed.Load()))
	}
}

// untilNextTurn returns a client's pause, given the time since its first turn. With a fixed pause, the clients that one
// stall has delayed would send all later requests together, and the pool would keep a connection for each of them.
func untilNextTurn(elapsed time.Duration) time.Duration { return demoThinkTime - elapsed%demoThinkTime }

// session uses one connection until a request fails or ctx ends. Every fifth request writes.
func (d *demoClients) session(ctx context.Context, id int, first time.Time) error {
	conn, err := d.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	d.connected.Add(1)
	defer d.connected.Add(-1)
	for n := id; ctx.Err() == nil; n++ {
		query := "SELECT name, sold FROM products WHERE id = @p1"
		if n%5 == 0 {
			query = "UPDATE products SET sold = sold + 1 WHERE id = @p1"
		}
		if _, err := conn.ExecContext(ctx, query, n%demoProducts); err != nil {
			return err
		}
		d.served.Add(1)
		sleep.For(ctx, untilNextTurn(time.Since(first)))
	}
	return nil
}
