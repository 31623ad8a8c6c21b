package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/serversession"
	"sluice.internal/sluice.git/internal/pooling/roundtrip"
)

// release returns the backend to the bucket, if the client has one. The lease of a backend in a
// known state usually becomes a resting lease: the client can resume it without asking the bucket,
// until another client needs it.
func (c *Client) release(how bucket.GiveBack, now time.Time) {
	switch l, how := c.detach(how, now); {
	case l == nil:
	case how == bucket.Known && !serversession.WasResetAhead(l.Conn) && !c.conn.Lane().IsBranch() && !c.machine.Left() && l.Rest(now):
		c.resumableLease = l
	default:
		c.checkReleaseError(c.conn.Bucket().Governor.TellHere(c.releaseOf(l, how)))
	}
}

// releaseIdle is release for timers and for other clients' goroutines. It only queues a message, so
// that the caller does not run the bucket's governor, and the lease cannot be resumed.
func (c *Client) releaseIdle(how bucket.GiveBack) {
	if l, how := c.detach(how, c.conn.Now()); l != nil {
		c.checkReleaseError(c.conn.Bucket().Governor.Tell(c.releaseOf(l, how)))
	}
}

// detach takes the backend from the session, and returns the state in which to release it.
func (c *Client) detach(how bucket.GiveBack, now time.Time) (*bucket.Lease, bucket.GiveBack) {
	l := c.lease
	if l == nil {
		return nil, how
	}
	how = c.leaveSession(how)
	c.server.Detach()
	c.lease, c.server = nil, nil
	c.conn.Usage.Detach(now)
	if broken := c.control.setBackend(nil); broken {
		return l, bucket.Broken
	}
	return l, how
}

// leaveSession readies the server session for its next client. It returns the state in which to
// release the backend. That is the proposed state (how), or Used (clean it) or Broken (close it) if
// the remaining session state requires that.
func (c *Client) leaveSession(how bucket.GiveBack) bucket.GiveBack {
	c.code.Vacate()
	if !c.state.Detach(how == bucket.Used) {
		how = bucket.Broken
	}
	if how = c.session().Detach(how); how != bucket.Known {
		return how
	}
	var link serversession.Link
	c.openLink(&link, nil, nil)
	idle := !c.lease.InDemand() && !c.conn.Lane().IsBranch()
	if err := link.SendAhead(serversession.Departure{Settings: c.state.Settings(), Begins: c.canUsePlainBegin, Idle: idle}); err != nil {
		c.reportQuery(roundtrip.Setup, new(query.Result), false, err)
		return bucket.Broken
	}
	return how
}

func (c *Client) releaseOf(l *bucket.Lease, how bucket.GiveBack) bucket.Release {
	return bucket.Release{Session: c.conn.Owner().ID(), Lease: l, How: how}
}

// checkReleaseError handles a failure to send the bucket a release message.
func (c *Client) checkReleaseError(err error) {
	if err != nil { // the bucket reclaims the leases of a stopped actor
		c.conn.Owner().Stop(c.conn.Error(refusal.Internal, nil, "failed to release the server connection"))
	}
}

// resume takes back the lease that the client last released, or returns nil if it is no longer available.
func (c *Client) resume(now time.Time) *bucket.Lease {
	l := c.resumableLease
	if c.resumableLease = nil; l == nil || !l.Resume(now) {
		return nil
	}
	return l
}

// Park implements client.Service.
func (c *Client) Park() {
	c.owner.submit(func() {
		if l := c.resume(time.Now()); l != nil {
			c.checkReleaseError(c.conn.Bucket().Governor.Tell(c.releaseOf(l, bucket.Known)))
		}
	})
}
