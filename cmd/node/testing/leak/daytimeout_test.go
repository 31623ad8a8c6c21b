package leak

import (
	"context"
	"errors"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

// longestPoll is the most that one poll counts toward the timeout. If a poll takes longer, this process
// has waited for a CPU, and so have its nodes and servers.
const longestPoll = 20 * time.Millisecond

// poll reports whether cond becomes true before ctx ends, and within the timeout.
func poll(ctx context.Context, interval time.Duration, cond func() bool) bool {
	for left, last := *flagDayTimeout, time.Now(); !cond(); {
		if left <= 0 || ctx.Err() != nil {
			return false
		}
		testwait.Pause(ctx, interval)
		now := time.Now()
		left, last = left-min(now.Sub(last), longestPoll), now
	}
	return true
}

// await polls cond, and reports whether it became true within the timeout. Unlike testwait.Until,
// it may run on a client's goroutine.
func (d *day) await(cond func() bool) bool { return poll(d.t.Context(), time.Millisecond, cond) }

var errNoResponse = errors.New("no response within -day.timeout")

// sendPooled sends a request on the pooled side, and closes the connection after the timeout. It takes the place
// of queue_timeout, which would also count the time in which the machine does not run the node.
func (c *dayConn) sendPooled(a *dayRequest) (tdstest.Response, error) {
	defer c.day.activity.watch()()
	pending, answered := context.WithCancel(context.Background())
	socket := c.sides[0].recorded
	var watch sync.WaitGroup
	var watchErr error
	watch.Go(func() {
		poll(pending, longestPoll/2, func() bool {
			if c.node != nil {
				watchErr = c.day.waits.fetch(c.node) // keeps the trace from expiring
			}
			return watchErr != nil
		})
		if watchErr == nil && pending.Err() == nil {
			watchErr = errNoResponse
			_ = socket.Close()
		}
	})
	r, err := c.send(a, 0)
	answered()
	watch.Wait()
	return r, errors.Join(watchErr, err)
}
