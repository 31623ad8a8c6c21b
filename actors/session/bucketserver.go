package session

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/usage"
)

// A reload can give a bucket another address while clients keep their backends. So a client's server follows from
// when it got its backend, and not from the address that the bucket had when the client logged in.

// serverPeriod is a time in which a bucket had one address.
type serverPeriod struct {
	address      string
	since, until time.Time
}

// RecordServerChange records that the bucket had another address than Server until the given time.
func (b *Bucket) RecordServerChange(former string, at time.Time) {
	b.formerServer = serverPeriod{address: former, since: b.formerServer.until, until: at}
}

// serverDuring returns the address of the server that a lease uses, or "" if that is not known. Without a
// lease, it returns the address for the next one.
func (b *Bucket) serverDuring(lease usage.Lease) string {
	switch former := b.formerServer; {
	case lease.Asked.IsZero(), lease.Asked.After(former.until):
		return b.Server
	case lease.Asked.After(former.since) && !lease.Granted.After(former.until):
		return former.address
	}
	return ""
}

// serverOf returns the address of the server on which a client's requests run, or "" if that is not known.
func (r *Routing) serverOf(c *client.Profile, lease usage.Lease) string {
	if b := r.Buckets[c.Bucket().ID]; b != nil {
		return b.serverDuring(lease)
	}
	return c.Bucket().Server.Value()
}
