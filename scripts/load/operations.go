package load

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// operation returns the function that runs a kind of operation, or nil.
func operation(k Kind) func(*client, context.Context) error {
	switch k {
	case Simple:
		return (*client).simple
	case ExecuteSQL:
		return (*client).executeSQL
	case Prepared:
		return (*client).prepared
	case Transaction:
		return (*client).transaction
	case Procedure:
		return (*client).procedure
	case DDL:
		return (*client).ddl
	}
	return nil
}

// errNoRow means that the table was set up for fewer clients.
var errNoRow = errors.New("the client has no row of its own: run --setup with at least as many clients")

// writeOneIn sets how often Simple, ExecuteSQL and Prepared operations write: one time in
// writeOneIn, on average. Otherwise they read.
const writeOneIn = 5

// queryer is a connection or a transaction.
type queryer interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// simple reads the client's row, or writes it, with a batch of plain text.
func (c *client) simple(ctx context.Context) error {
	if c.value.known && c.rng.IntN(writeOneIn) == 0 {
		return c.write(ctx, c.conn)
	}
	return c.read(ctx, c.conn)
}

func (c *client) read(ctx context.Context, q queryer) error {
	var id int
	var v int64
	row := q.QueryRowContext(ctx, fmt.Sprintf("SELECT id, v FROM %s WHERE id = %d", tableName, c.row))
	if err := row.Scan(&id, &v); err != nil {
		return c.readError(err)
	}
	return c.check(id, v)
}

// readError returns the error to report for a failed read of the client's row. A missing row is
// ErrWrong if the client has seen the row before, and errNoRow if it has not.
func (c *client) readError(err error) error {
	switch {
	case !errors.Is(err, sql.ErrNoRows):
		return fmt.Errorf("read: %w", err)
	case c.value.known:
		return fmt.Errorf("%w: row %d was there and is not any more", ErrWrong, c.row)
	}
	return errNoRow
}

// check verifies the ID and the value that a read returned. It returns ErrWrong if the row belongs
// to another client, or if this client's writes cannot explain the value.
func (c *client) check(id int, v int64) error {
	if id != c.row {
		return fmt.Errorf("%w: asked for row %d, got row %d", ErrWrong, c.row, id)
	}
	if !c.value.isPossible(v) {
		return fmt.Errorf("%w: row %d has %d, written was %d or one of %v", ErrWrong, c.row, v, c.value.value, c.value.unacknowledged)
	}
	return nil
}

func (c *client) write(ctx context.Context, q queryer) error {
	v := c.rng.Int64()
	_, err := q.ExecContext(ctx, fmt.Sprintf("UPDATE %s SET v = %d WHERE id = %d", tableName, v, c.row))
	return c.recordWrite(v, err)
}

// recordWrite records the outcome of a write.
func (c *client) recordWrite(v int64, err error) error {
	if err != nil {
		c.value.recordUnacknowledged(v)
		return fmt.Errorf("update: %w", err)
	}
	c.value.recordAcknowledged(v, time.Now())
	return nil
}

// Statements with parameters; the same for all clients.
const (
	readText  = "SELECT id, v, @token FROM " + tableName + " WHERE id = @id"
	writeText = "UPDATE " + tableName + " SET v = @v WHERE id = @id"
)

// executeSQL reads or writes the client's row through sp_executesql, without a handle.
func (c *client) executeSQL(ctx context.Context) error {
	if c.value.known && c.rng.IntN(writeOneIn) == 0 {
		v := c.rng.Int64()
		_, err := c.conn.ExecContext(ctx, writeText, sql.Named("v", v), sql.Named("id", int32(c.row)))
		return c.recordWrite(v, err)
	}
	token := c.rng.Int64()
	return c.scan(c.conn.QueryRowContext(ctx, readText, sql.Named("token", token), sql.Named("id", int32(c.row))), token)
}

// scan reads the result of readText.
func (c *client) scan(row *sql.Row, token int64) error {
	var id int
	var v, got int64
	if err := row.Scan(&id, &v, &got); err != nil {
		return c.readError(err)
	}
	if got != token {
		return fmt.Errorf("%w: sent %d, came back as %d", ErrWrong, token, got)
	}
	return c.check(id, v)
}

// procedure swaps the value of the client's row for another.
func (c *client) procedure(ctx context.Context) error {
	v, was := c.rng.Int64(), sql.NullInt64{}
	_, err := c.conn.ExecContext(ctx, procedureName, sql.Named("id", int32(c.row)), sql.Named("v", v), sql.Named("was", sql.Out{Dest: &was}))
	if err != nil {
		return c.recordWrite(v, err)
	}
	if !was.Valid {
		return c.readError(sql.ErrNoRows)
	}
	err = c.check(c.row, was.Int64)
	return cmp.Or(err, c.recordWrite(v, nil))
}

// ddl creates a table for this client, writes and reads it, and drops it.
func (c *client) ddl(ctx context.Context) error {
	name, v := fmt.Sprintf("loadgen_ddl_%d", c.row), c.rng.Int64()
	for _, text := range []string{
		"DROP TABLE IF EXISTS " + name, // a disconnected client may have left it
		"CREATE TABLE " + name + " (v BIGINT NOT NULL)",
		fmt.Sprintf("INSERT INTO %s VALUES (%d)", name, v),
	} {
		if _, err := c.conn.ExecContext(ctx, text); err != nil {
			return fmt.Errorf("ddl: %w", err)
		}
	}
	var got int64
	if err := c.conn.QueryRowContext(ctx, "SELECT v FROM "+name).Scan(&got); err != nil {
		return fmt.Errorf("ddl: %w", err)
	}
	if got != v {
		return fmt.Errorf("%w: %s has %d, written was %d", ErrWrong, name, got, v)
	}
	if _, err := c.conn.ExecContext(ctx, "DROP TABLE "+name); err != nil {
		return fmt.Errorf("ddl: %w", err)
	}
	return nil
}
