package txpool

import (
	"runtime"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// release gives up the client's backend, if it has one. With bucket.Known, the lease is usually
// only marked as resting. The client can take a resting lease back without asking the bucket,
// unless another client has needed the backend meanwhile.
func (c *Client) release(how bucket.GiveBack, now time.Time) {
	mayReturn := !c.conn.Lane().IsBranch() && !c.machine.Left()
	switch l, how := c.detach(how, now); {
	case l == nil:
	case how == bucket.Known && !serversession.WasResetAhead(l.Conn) && mayReturn && l.Rest(now):
		c.resumableLease = l
	default:
		c.giveBack(l, how)
	}
}

// yieldAfterHandoff lets other goroutines run first if the request's backend has gone to a waiter. Go
// queues that waiter behind this goroutine, so a scarce backend would be idle during the write to this
// client. Reading the client can wait too, because its next request would only join the queue.
func (r *request) yieldAfterHandoff() {
	if r.attempt.handedOver {
		runtime.Gosched()
	}
}

// detach takes the backend from the session, and returns the state in which to release it.
func (c *Client) detach(how bucket.GiveBack, now time.Time) (*bucket.Lease, bucket.GiveBack) {
	l := c.lease
	if l == nil {
		return nil, how
	}
	if c.shadow() != nil {
		c.shadow().detach()
		return nil, how
	}
	how = c.leaveSession(how, now)
	c.serverWire().Detach()
	c.lease = nil
	c.conn.Usage.Detach(now)
	if broken := c.control.setBackend(nil); broken {
		return l, bucket.Broken
	}
	return l, how
}

// leaveSession detaches the client's state from the server session, and may send the next client's
// setup batch in advance.
//
// The caller proposes how to release the backend. leaveSession returns that proposal, unless the
// backend must be cleaned (bucket.Used) or closed (bucket.Broken).
func (c *Client) leaveSession(how bucket.GiveBack, now time.Time) bucket.GiveBack {
	c.code.Unfollow()
	if !c.state.Detach(how == bucket.Used) {
		how = bucket.Broken
	}
	if how = c.session().Detach(how); how != bucket.Known {
		return how
	}
	var link serversession.Link
	c.openLink(&link, nil, nil)
	idle := !c.lease.Contended(now) && !c.conn.Lane().IsBranch()
	if err := link.SendAhead(serversession.Departure{Settings: c.state.Settings(), Begins: c.canUsePlainBegin, Idle: idle}); err != nil {
		c.reportQuery(roundtrip.Setup, new(query.Result), false, err)
		return bucket.Broken
	}
	return how
}

func (c *Client) giveBack(l *bucket.Lease, how bucket.GiveBack) {
	c.checkReleaseError(c.conn.Bucket().Governor.TellHere(c.releaseOf(l, how)))
}

func (c *Client) releaseOf(l *bucket.Lease, how bucket.GiveBack) bucket.Release {
	return bucket.Release{Session: c.conn.Owner().ID(), Lease: l, How: how}
}

// checkReleaseError stops the session if a release message could not be sent to the bucket.
func (c *Client) checkReleaseError(err error) {
	if err != nil { // the bucket reclaims the leases of a stopped actor
		c.conn.Owner().Stop(c.conn.Error(refusal.Internal, nil, "failed to release the server connection"))
	}
}

// resume takes back the lease that the client last released, or returns nil if it is no longer available.
func (c *Client) resume(now time.Time) *bucket.Lease {
	l := c.resumableLease
	c.resumableLease = nil
	if l == nil || !l.Resume(now) {
		return nil
	}
	return l
}

// Park implements client.Service.
func (c *Client) Park() {
	c.submit(func() {
		if l := c.resume(time.Now()); l != nil {
			c.checkReleaseError(c.conn.Bucket().Governor.Tell(c.releaseOf(l, bucket.Known)))
		}
	})
}
