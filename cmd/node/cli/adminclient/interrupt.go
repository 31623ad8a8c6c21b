package adminclient

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/admin/status"
)

// stopTimeout is how long an interrupted script waits for the node's report.
const stopTimeout = 5 * time.Second

// Script is like Console, but the end of ctx only closes the sending half of the connection. The node
// then stops the script, and still returns its results and what remains paused.
func (c *Client) Script(ctx context.Context, timeout time.Duration, text string) ([]status.Table, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	request, abort := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer abort()
	var conn atomic.Value
	traced := httptrace.WithClientTrace(request, &httptrace.ClientTrace{GotConn: func(i httptrace.GotConnInfo) { conn.Store(i.Conn) }})
	defer context.AfterFunc(ctx, func() {
		if open, ok := conn.Load().(interface{ CloseWrite() error }); ok && open.CloseWrite() == nil {
			select {
			case <-request.Done():
			case <-time.After(stopTimeout):
			}
		}
		abort()
	})()
	tables, err := c.console(traced, url.Values{"interruptible": {"1"}}, text)
	_, reported := errors.AsType[*CommandError](err)
	if err != nil && !reported && conn.Load() != nil && (ctx.Err() != nil || request.Err() != nil) {
		err = fmt.Errorf("%w\nSHOW PAUSES and FLEET SHOW BUCKETS list what remains paused", err)
	}
	return tables, err
}
