package bucket

import (
	"context"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/tds"
)

// A login or a reset parses what a server sends. A panic there is treated like any other failure, so that
// its slot is freed in the usual way. A panic while a connection is closed stays fatal, because the
// server may still count that connection.

func (c *Config) guard(f func() error) error {
	return c.Panics.Guard(panics.ServerLogin, f, "bucket", c.ID)
}

func (c *Config) guardedDial(ctx context.Context, t *backend.Target, l *tds.Login7, key backend.Key) (conn *backend.Conn, err error) {
	err = c.guard(func() (err error) {
		conn, err = c.dial(ctx, t, l, key)
		return err
	})
	return conn, err
}

func (c *Config) guardedClean(ctx context.Context, conn *backend.Conn) error {
	return c.guard(func() error { return c.clean(ctx, conn) })
}
