package load

import (
	"context"
	"database/sql"
	"fmt"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

// rollbackOneIn sets how often a writing transaction rolls back: one time in rollbackOneIn, on
// average.
const rollbackOneIn = 10

// transaction reads, writes and reads the client's row and commits or rolls back.
func (c *client) transaction(ctx context.Context) error {
	tx, err := c.conn.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	defer tx.Rollback() //nolint:errcheck // it has ended already, or the connection has
	if c.run.config.Hold > 0 {
		err = c.keepOpen(ctx, tx)
	} else {
		err = c.update(ctx, tx)
	}
	return err
}

// update writes the client's row in tx, and then commits or rolls back.
func (c *client) update(ctx context.Context, tx *sql.Tx) error {
	if err := c.read(ctx, tx); err != nil {
		return err
	}
	v := c.rng.Int64()
	if _, err := tx.ExecContext(ctx, fmt.Sprintf("UPDATE %s SET v = %d WHERE id = %d", tableName, v, c.row)); err != nil {
		return fmt.Errorf("update: %w", err)
	}
	var got int64
	if err := tx.QueryRowContext(ctx, fmt.Sprintf("SELECT v FROM %s WHERE id = %d", tableName, c.row)).Scan(&got); err != nil {
		return fmt.Errorf("read: %w", err)
	}
	if got != v {
		return fmt.Errorf("%w: row %d has %d in the transaction that wrote %d", ErrWrong, c.row, got, v)
	}
	if c.rng.IntN(rollbackOneIn) == 0 {
		if err := tx.Rollback(); err != nil {
			return fmt.Errorf("rollback: %w", err)
		}
		return c.read(ctx, c.conn)
	}
	// The outcome of an unacknowledged commit is unknown.
	return c.recordWrite(v, tx.Commit())
}

// keepOpen keeps a transaction open for a while, and checks that the same one is still open. It needs
// SQL Server 2016 or later.
func (c *client) keepOpen(ctx context.Context, tx *sql.Tx) error {
	if err := c.read(ctx, tx); err != nil {
		return err
	}
	// Reading its ID keeps the transaction on its connection. @@SPID would pin the client beyond that.
	const text = "SELECT CURRENT_TRANSACTION_ID(), @@TRANCOUNT"
	var before, after, open int64
	if err := tx.QueryRowContext(ctx, text).Scan(&before, &open); err != nil {
		return fmt.Errorf("transaction: %w", err)
	}
	if !loop.Sleep(ctx, c.run.config.Hold) {
		return ctx.Err()
	}
	if err := tx.QueryRowContext(ctx, text).Scan(&after, &open); err != nil {
		return fmt.Errorf("transaction: %w", err)
	}
	if before != after || open != 1 {
		return fmt.Errorf("%w: transaction %d was begun, but after the pause %d are open, with the ID %d", ErrWrong, before, open, after)
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}
