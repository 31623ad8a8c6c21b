package load

import (
	"context"
	"database/sql"
	"errors"
	"math/rand/v2"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

// client simulates an application that connects, runs operations and reconnects. It
// belongs to one goroutine.
type client struct {
	run    *Run
	index  int // position among the clients of the run
	bucket int
	row    int
	rng    *rand.Rand
	value  rowValue

	pace pace
	due  time.Time // scheduled start of the current operation; zero before the first one

	conn    *sql.Conn // nil: not connected
	expires time.Time // when to replace the connection; zero: never
	handles handles
}

// Delays between a client's connection attempts.
const (
	firstRetryDelay = 50 * time.Millisecond
	maxRetryDelay   = 800 * time.Millisecond
)

// awaitTurn schedules the next operation, waits until it is due, and connects the client if
// necessary. It returns false if ctx ends.
//
// A client with an interval between operations reconnects only once the operation is due, so the
// login counts toward the response time. The client's first login does not count.
func (c *client) awaitTurn(ctx context.Context) bool {
	if (c.due.IsZero() || c.pace.unpaced()) && !c.connectWithRetry(ctx) {
		return false
	}
	c.due = c.pace.nextStart(time.Now())
	return loop.Sleep(ctx, time.Until(c.due)) && c.connectWithRetry(ctx)
}

// connectWithRetry retries until the client is connected. It returns false if ctx ends.
func (c *client) connectWithRetry(ctx context.Context) bool {
	for retry := firstRetryDelay; c.conn == nil; retry = min(2*retry, maxRetryDelay) {
		if ctx.Err() != nil {
			return false
		}
		if !c.connect(ctx) && !loop.Sleep(ctx, retry/2+time.Duration(c.rng.Int64N(int64(retry)))) {
			return false
		}
	}
	return ctx.Err() == nil
}

// connect connects the client and records the outcome, unless ctx interrupted the attempt.
func (c *client) connect(ctx context.Context) bool {
	end := ctx
	ctx, cancel := context.WithTimeout(ctx, c.run.config.OperationTimeout)
	defer cancel()
	c.run.record.addConnecting(1)
	start := time.Now()
	conn, err := c.open(ctx)
	c.run.record.addConnecting(-1)
	if err != nil && end.Err() != nil {
		return false
	}
	c.run.record.recordOperation(c, Connect, start, start, time.Now(), err)
	if err != nil {
		return false
	}
	c.conn, c.handles = conn, handles{}
	c.run.record.addConnected(c.bucket, 1)
	c.expires = time.Time{}
	if life := c.run.config.ConnectionTime; life > 0 {
		const percent = 20
		c.expires = time.Now().Add(life*(100-percent)/100 + time.Duration(c.rng.Int64N(int64(life)*2*percent/100+1)))
	}
	return true
}

// open opens a connection and runs OnConnect.
func (c *client) open(ctx context.Context) (*sql.Conn, error) {
	conn, err := c.run.handles[c.bucket].Conn(ctx)
	if err != nil || c.run.config.OnConnect == "" {
		return conn, err
	}
	if _, err := conn.ExecContext(ctx, c.run.config.OnConnect); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func (c *client) disconnect() {
	if c.conn == nil {
		return
	}
	_ = c.conn.Close() // the server may have closed it
	c.conn = nil
	c.run.record.addConnected(c.bucket, -1)
}

// operate runs one operation, even if ctx ends meanwhile. A failure is recorded, not returned.
func (c *client) operate(ctx context.Context) error {
	limit := c.run.config.OperationTimeout + c.run.config.Hold
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	kind := c.run.config.Mix.pick(c.rng)
	start := time.Now()
	err := operation(kind)(c, ctx)
	c.run.record.recordOperation(c, kind, c.due, start, time.Now(), err)
	if err != nil && !keepsConnection(err) || !c.expires.IsZero() && time.Now().After(c.expires) {
		c.disconnect()
	}
	return nil
}
