package load

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// errNoHandle means that sp_prepare succeeded and returned nothing.
var errNoHandle = errors.New("sp_prepare returned no handle")

// handles are the prepared statements of a connection; 0: not prepared.
type handles struct{ read, write int32 }

// prepared reads or writes the client's row through a prepared handle. Statements are prepared at
// their first use on each connection.
func (c *client) prepared(ctx context.Context) error {
	if c.value.known && c.rng.IntN(writeOneIn) == 0 {
		if err := c.prepare(ctx, &c.handles.write, "@v bigint, @id int", writeText); err != nil {
			return err
		}
		v := c.rng.Int64()
		_, err := c.conn.ExecContext(ctx, "sp_execute", c.handles.write, v, int32(c.row))
		return c.recordWrite(v, err)
	}
	if err := c.prepare(ctx, &c.handles.read, "@token bigint, @id int", readText); err != nil {
		return err
	}
	token := c.rng.Int64()
	return c.scan(c.conn.QueryRowContext(ctx, "sp_execute", c.handles.read, token, int32(c.row)), token)
}

// prepare prepares a statement on the connection, unless it already has a handle.
func (c *client) prepare(ctx context.Context, handle *int32, params, text string) (err error) {
	if *handle == 0 {
		*handle, err = Prepare(ctx, c.conn, params, text)
	}
	return err
}

// Prepare calls sp_prepare on the connection and returns the statement's handle.
func Prepare(ctx context.Context, conn *sql.Conn, params, text string) (int32, error) {
	var got sql.NullInt32
	_, err := conn.ExecContext(ctx, "sp_prepare", sql.Named("handle", sql.Out{Dest: &got}),
		sql.Named("params", params), sql.Named("stmt", text), sql.Named("options", int32(1)))
	switch {
	case err != nil:
		return 0, fmt.Errorf("prepare: %w", err)
	case got.Int32 == 0:
		return 0, errNoHandle
	}
	return got.Int32, nil
}
