package session

import (
	"maps"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/backend"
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

// standingOf returns whether the lease of a bucket's client leads to a current server. No lease counts as such.
func (r *Routing) standingOf(bucket string, lease usage.Lease) backend.Standing {
	if b := r.Buckets[bucket]; b != nil && b.Places != nil && !lease.Asked.IsZero() {
		return b.Places.Standing(lease.Place, lease.Asked)
	}
	return backend.CurrentServer
}

// RecheckClients makes every client pass the gate again. Call it when a bucket's Places has learned more.
func (s *Server) RecheckClients() { (*serverGate)(s).advance(func(*gateState) {}) }

// HoldLeases makes the clients that have a backend of a bucket wait as if paused, or ends that. The pause of a bucket
// does not stop such clients, so this is for backends that a node has granted before it learned of the pause.
func (s *Server) HoldLeases(bucket string, hold bool) {
	if g := (*serverGate)(s); g.state().heldLeases[bucket] != hold {
		g.advance(func(st *gateState) {
			held := map[string]bool{}
			maps.Copy(held, st.heldLeases)
			if held[bucket] = hold; !hold {
				delete(held, bucket)
			}
			st.heldLeases = held
		})
	}
}

// leaseWaitReason returns why a client must not use its backend for now, or "".
func (st *gateState) leaseWaitReason(bucket string, lease usage.Lease, standing backend.Standing) string {
	switch {
	case standing == backend.UnknownServer:
		return "the new server of bucket " + bucket + " has not answered"
	case !lease.Asked.IsZero() && st.heldLeases[bucket]:
		return "an operator has paused bucket " + bucket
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
