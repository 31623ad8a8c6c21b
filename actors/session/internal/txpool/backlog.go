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
	return c.conn.Relay(packets, eom, f.forwardedBytes, (*backlogSender)(c))
}

// backlogSender adapts a Client to backlog.Sender. Only the Client's owner writes to the client.
type backlogSender Client

// Demand implements backlog.Sender.
func (s *backlogSender) Demand() backlog.Demand {
	switch {
	case s.lease == nil:
		return backlog.NoBackend
	case s.lease.Contended(s.conn.Now()), s.conn.Pass.Check() != nil:
		return backlog.Needed
	}
	return backlog.Quiet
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
