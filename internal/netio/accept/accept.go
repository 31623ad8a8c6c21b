// Package accept keeps a listener serving through temporary failures.
package accept

import (
	"context"
	"errors"
	"net"
	"time"
)

// retryDelay is the pause after a failed accept.
const retryDelay = 50 * time.Millisecond

// Next returns the next connection of l, or false once l is closed or fails after ctx has ended.
// It passes any other error to report, which may be nil, and retries. The usual error is the limit
// of file descriptors, which lasts only until some connections close.
func Next(ctx context.Context, l net.Listener, report func(error)) (net.Conn, bool) {
	for {
		c, err := l.Accept()
		if err == nil {
			return c, true
		}
		if errors.Is(err, net.ErrClosed) || ctx.Err() != nil {
			return nil, false
		}
		if report != nil {
			report(err)
		}
		select {
		case <-ctx.Done():
			return nil, false
		case <-time.After(retryDelay):
		}
	}
}
