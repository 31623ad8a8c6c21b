package census

import (
	"context"
	"time"
)

// recentResponseWindow is how recently a server must have responded to allow concurrent
// handshakes.
const recentResponseWindow = 5 * time.Second

// probe is the single handshake allowed at a time with a server that may be hung.
type probe struct {
	done     chan struct{}
	timedOut bool // set before done is closed
}

// AwaitTurn returns when a handshake with a server may begin. If the server has not
// responded recently, only one handshake runs at a time, and the waiting ones fail if it
// times out. The caller must call the returned function when its own handshake is over.
func (c *Census) AwaitTurn(ctx context.Context, address string) (end func(timedOut bool), err error) {
	for {
		c.mu.Lock()
		s := c.server(address)
		running := s.probe
		switch {
		case time.Since(s.respondedAt) < recentResponseWindow || s.is(Silent): // no wait is needed: the server responds, or Admit refuses immediately
			c.mu.Unlock()
			return func(bool) {}, nil
		case running == nil:
			s.probe = &probe{done: make(chan struct{})}
			c.mu.Unlock()
			return func(timedOut bool) { c.endProbe(s, timedOut) }, nil
		}
		c.mu.Unlock()
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-running.done:
			if running.timedOut {
				return nil, ErrSilent
			}
		}
	}
}

func (c *Census) endProbe(s *server, timedOut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.probe.timedOut = timedOut
	close(s.probe.done)
	s.probe = nil
}
