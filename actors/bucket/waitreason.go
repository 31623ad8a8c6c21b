package bucket

// WaitReason returns why the request was in the queue, or "" if it never was. It may be called only
// after the reply.
func (r *Request) WaitReason() string { return r.why }

// recordWaitReason notes why r, which is in the queue or about to join it, cannot be served.
func (s *state) recordWaitReason(r *Request) {
	r.heldBy = ""
	switch code := s.room.reason(r, s.headroom() > 0); {
	case s.paused:
		r.why = "the bucket is paused"
	case s.reach.outageFor(r) != nil:
		r.why = "the server or the database is unavailable"
	case s.atTenantLimit(r):
		r.why = "the tenant or user has reached its connection limit"
	case code != "":
		r.why, r.heldBy = string(code), code
	case s.headroom() <= 0:
		r.why = "all connections of this node are in use"
	case s.onlyReserveLeft():
		r.why = "all connections are in use except the reserve"
	case s.blockedByPinMargin(r):
		r.why = "the request would pin a connection, and the last ones are kept for requests that do not pin"
	case r.why == "":
		r.why = "a connection must first be reset, replaced or allowed to log in"
	}
}
