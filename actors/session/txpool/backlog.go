package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/backlog"
)

// While other clients or a pause wait, the response of a stalled client is read into memory (package backlog).
// The request then concludes as usual, and the Client is idle while its connection is still busy.

// forward sends the client packets of the response. They may still be in the backlog afterwards.
func (f *relayedResponse) forward(packets []byte, eom bool) error {
	c := f.r.client
	f.forwardedBytes += len(packets)
	return c.conn.Relay(packets, eom, f.forwardedBytes, (*backlogSender)(f.r))
}

// backlogSender adapts a request to backlog.Sender. Only the Client's owner writes to the client.
type backlogSender request

// Demand implements backlog.Sender.
func (s *backlogSender) Demand() backlog.Demand {
	switch c := s.client; {
	case c.lease == nil:
		return backlog.NoBackend
	case c.lease.Contended(c.conn.Now()), c.conn.Pass.Check() != nil:
		return backlog.Needed
	}
	return backlog.Quiet
}

// Stalled implements backlog.Sender. It shows the bucket what the backend is held for, because the client may leave the
// result unread for hours.
func (s *backlogSender) Stalled() {
	c := s.client
	if c.lease == nil {
		return
	}
	since, _ := c.lease.Held()
	c.lease.Holding.Set(c.state.HoldingWhileUnread(&s.analysis.verdict, c.conn.Now().Sub(since)))
}

// idleUntilClientReads waits until the client has accepted the response of a request that ended at the given
// time, and returns the time at which the wait ended. It releases Client.owner meanwhile, so that reviews can
// release the backend, and an attention is acknowledged after the response.
func (c *Client) idleUntilClientReads(ended time.Time) time.Time {
	c.beginIdle(ended)
	var err error
	for err == nil && c.conn.Wire.Backlogged() {
		err = c.awaitBacklogUnowned()
	}
	c.endIdle()
	if err != nil {
		c.ClientLost(nil, true)
	}
	return c.conn.Now()
}

func (c *Client) awaitBacklogUnowned() error {
	defer c.owner.acquire() // reacquire even if a submitted task panics, because the caller will release
	c.owner.release()
	return c.conn.Wire.AwaitBacklog()
}
