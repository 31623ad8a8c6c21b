package main

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
)

// sessionTimeout is the timeout of a session. Hung clients are disconnected, so that a stopped node
// does not absorb all load.
const (
	sessionTimeout = 12 * time.Second
	dialTimeout    = 3 * time.Second
)

// open returns a database handle that connects for each use and keeps no idle connections.
func open(addr, db string) (*sql.DB, error) {
	return load.Open(load.Target{
		Addr: addr, User: rig.User, Password: rig.Password, DialTimeout: dialTimeout,
		Params: map[string]string{"app name": "chaos", "dial timeout": "10"},
	}, db)
}

// maxClients is the number of rows in the clients' table of a bucket.
const maxClients = maxLimit * 6

// prepareTable makes the table in which each client has its row.
func prepareTable(ctx context.Context, addr, db string) error {
	h, err := open(addr, db)
	if err != nil {
		return err
	}
	defer h.Close() //nolint:errcheck // nothing is pending
	const text = `CREATE TABLE mine (id INT PRIMARY KEY, v BIGINT NOT NULL, w BIGINT NOT NULL);
DECLARE @i INT = 0; BEGIN TRAN; WHILE @i < @p1 BEGIN INSERT INTO mine VALUES (@i, 0, 0); SET @i = @i + 1; END; COMMIT`
	_, err = h.ExecContext(ctx, text, maxClients)
	return err
}

// client is one application. It repeatedly connects, works, disconnects and pauses.
type client struct {
	load   *demand
	bucket int
	row    int // the client's row in the bucket's table
	home   int // node that this client always uses; 0: any
	rng    *rand.Rand
	// values lists the values that the row may have now. There are several if the response to a write
	// was lost. An unacknowledged write must never overwrite a later write; in this, the check is
	// stricter than the one in scripts/load.
	values []int64
	handle int32 // handle of the session's prepared statement; 0: not prepared
}

// session connects to a node, works and closes. It returns the time until the
// login was done.
func (c *client) session(ctx context.Context, h *sql.DB, node int) (waited time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.load.sessionTimeout)
	defer cancel()
	start := time.Now()
	conn, err := h.Conn(ctx)
	if err != nil {
		return 0, fmt.Errorf("login: %w", err)
	}
	waited = time.Since(start)
	defer conn.Close() //nolint:errcheck // the server may have closed it
	c.handle = 0
	if c.load.pooling == poolTransaction {
		return waited, c.runTransactionPooled(ctx, conn, node)
	}
	c.load.addInUse(c.bucket, node, 1)
	// Decrement before the close, because another client may get the slot before this goroutine runs
	// again.
	defer c.load.addInUse(c.bucket, node, -1)
	for _, do := range []work{c.echo, c.write, c.prepared, c.transaction, c.linger} {
		if err := do(ctx, conn); err != nil {
			return waited, err
		}
	}
	return waited, nil
}

// work is one operation in a client's session.
type work func(context.Context, *sql.Conn) error

// echo checks that the server returns the value that it was sent.
func (c *client) echo(ctx context.Context, conn *sql.Conn) error {
	token := c.rng.Int64()
	var got int64
	var row int
	if err := conn.QueryRowContext(ctx, "SELECT @p1, @p2", token, c.row).Scan(&got, &row); err != nil {
		return fmt.Errorf("echo: %w", err)
	}
	if got != token || row != c.row {
		return fmt.Errorf("%w: echo of %d, %d: %d, %d", load.ErrWrong, token, c.row, got, row)
	}
	return nil
}

// Statements that change the client's row. Both columns change, or neither does.
const (
	writeText = "BEGIN TRAN; UPDATE mine SET v = @p1 WHERE id = @p2; UPDATE mine SET w = @p1 WHERE id = @p2; "
	keepText  = writeText + "COMMIT"
	undoText  = writeText + "ROLLBACK"
)

// write updates the client's row or rolls the update back, and then reads the row.
func (c *client) write(ctx context.Context, conn *sql.Conn) error {
	if err := c.read(ctx, conn); err != nil {
		return err
	}
	v := c.rng.Int64()
	if c.rng.IntN(5) == 0 {
		if _, err := conn.ExecContext(ctx, undoText, v, c.row); err != nil {
			return fmt.Errorf("update and rollback: %w", err)
		}
		return c.read(ctx, conn)
	}
	if _, err := conn.ExecContext(ctx, keepText, v, c.row); err != nil {
		c.values = append(c.values, v) // the write may take effect, now or a little later
		return fmt.Errorf("update: %w", err)
	}
	c.values = []int64{v}
	return c.read(ctx, conn)
}

func (c *client) read(ctx context.Context, conn *sql.Conn) error {
	return c.check(conn.QueryRowContext(ctx, "SELECT v, w FROM mine WHERE id = @p1", c.row))
}

// check compares the client's row with what it has written.
func (c *client) check(row *sql.Row) error {
	var v, w int64
	switch err := row.Scan(&v, &w); {
	case err != nil:
		return fmt.Errorf("read: %w", err)
	case v != w:
		return fmt.Errorf("%w: row %d has %d and %d: half of a transaction", load.ErrWrong, c.row, v, w)
	case !slices.Contains(c.values, v):
		return fmt.Errorf("%w: row %d has %d, written was one of %v", load.ErrWrong, c.row, v, c.values)
	}
	return nil
}

// transaction creates and reads a temporary table inside a transaction, in one of three calls on
// average. The other calls do nothing.
//
// The table is never dropped, so the next client fails to create it if session state leaks.
// Sometimes the transaction is left open too, until the client disconnects.
func (c *client) transaction(ctx context.Context, conn *sql.Conn) error {
	if c.rng.IntN(3) > 0 {
		return nil
	}
	v := c.rng.Int64()
	if c.rng.IntN(4) == 0 {
		// Begin with a batch, because database/sql cannot close a connection that has an open sql.Tx.
		if _, err := conn.ExecContext(ctx, "BEGIN TRAN"); err != nil {
			return fmt.Errorf("begin: %w", err)
		}
		return useTemporaryTable(ctx, conn, "#own", v)
	}
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	defer tx.Rollback() //nolint:errcheck // the transaction or its connection has already ended
	if err := useTemporaryTable(ctx, tx, "#own", v); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// useTemporaryTable creates a temporary table that contains v, and reads v back in a second request.
func useTemporaryTable(ctx context.Context, on executor, name string, v int64) error {
	// Use no parameters: a table created inside sp_executesql is dropped when that call ends.
	if _, err := on.ExecContext(ctx, fmt.Sprintf("CREATE TABLE %s (v BIGINT); INSERT INTO %[1]s VALUES (%d)", name, v)); err != nil {
		return fmt.Errorf("creating %s: %w", name, err)
	}
	var got int64
	if err := on.QueryRowContext(ctx, "SELECT v FROM "+name).Scan(&got); err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	if got != v {
		return fmt.Errorf("%w: %s has %d, written was %d", load.ErrWrong, name, got, v)
	}
	return nil
}

// linger keeps the connection busy for a while.
func (c *client) linger(ctx context.Context, conn *sql.Conn) error { return c.waitRandomly(ctx, conn) }

// executor is a connection or a transaction.
type executor interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// waitRandomly keeps the connection for a random time, with WAITFOR or by sleeping.
func (c *client) waitRandomly(ctx context.Context, on executor) error {
	ms := c.rng.IntN(c.load.lingerMax + 1)
	if c.rng.IntN(2) == 0 {
		// Sleep in the client, so that the connection is idle.
		if !rig.Sleep(ctx, time.Duration(ms)*time.Millisecond) {
			return ctx.Err()
		}
		return nil
	}
	if _, err := on.ExecContext(ctx, fmt.Sprintf("WAITFOR DELAY '00:00:00.%03d'", ms)); err != nil {
		return fmt.Errorf("waitfor: %w", err)
	}
	return nil
}
