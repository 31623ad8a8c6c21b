package bucket

import (
	"fmt"
)

func (s *script) effect(e effect) string {
	switch e := e.(type) {
	case doAnnounceRevoked:
		return "announce that a password of " + e.User + " is refused in " + e.Database
	case doGrant:
		l := e.lease
		how := "cold"
		if l.Warm {
			how = "warm"
		}
		conn := "own"
		if l.Conn != nil {
			conn = s.names[l.Conn]
		}
		return fmt.Sprintf("grant %s %s %s lease=%d waited=%v", s.names[e.req], conn, how, l.ID, l.Waited)
	case doReplyFromCache:
		return "answer the login of " + s.names[e.req]
	case doRefuse:
		return fmt.Sprintf("refuse %s: %v", s.names[e.req], e.err)
	case doDial:
		return s.dialName(e.dial)
	case doClose:
		c := s.names[e.conn]
		if e.abort {
			return fmt.Sprintf("close %s at once: %s", c, e.why)
		}
		if e.slotRecipient == nil {
			return fmt.Sprintf("close %s: %s", c, e.why)
		}
		s.then[c] = e.slotRecipient
		return fmt.Sprintf("close %s: %s, slot for %s", c, e.why, s.names[e.slotRecipient])
	case doClean:
		if e.check {
			return "check " + s.names[e.conn]
		}
		return "clean " + s.names[e.conn]
	case doRevokeLease:
		if l := e.lease; l.Conn != nil {
			return fmt.Sprintf("cut %s off %s", s.holder(l), s.names[l.Conn])
		}
		return fmt.Sprintf("cut %s off its own socket", s.holder(e.lease))
	case doAbort:
		return "abort the cleaning of " + s.names[e.cleaning.conn]
	case doCancelDial:
		return "call off the " + s.dialName(e.dial)
	case doCancelSlowLogin:
		return "give up the " + s.dialName(e.dial)
	case doCancelled:
		return fmt.Sprintf("cancel %s", s.names[e.req])
	case doRetry:
		what := "the server"
		for to, b := range s.state.reach.unavailable {
			if b == e.breaker {
				what = "database " + to.database
			}
		}
		return fmt.Sprintf("try %s again after %v", what, e.after)
	case doNotifyDied:
		return "tell " + s.holder(e.lease) + " that its backend died"
	}
	return fmt.Sprintf("%T", e)
}

func (s *script) counts() string {
	st := s.state
	return fmt.Sprintf("open %d: %d dialing, %d idle, %d leased, %d busy, %d closing; %d waiting",
		st.conns.open, st.reach.pendingLogins, st.conns.idle.len(), len(st.conns.leases), len(st.conns.cleanings), st.conns.closing, st.queue.waiting)
}

func (s *script) dialName(d *dial) string {
	if d.req == nil {
		return "dial to keep warm"
	}
	return "dial for " + s.names[d.req]
}

func (s *script) report() string {
	u, oldest := s.state.report(), "none"
	if !u.Oldest.IsZero() {
		oldest = s.now.Sub(u.Oldest).String()
	}
	return fmt.Sprintf("report version %d: %d slots, %d open, %d in use, %d idle, %d waiting, oldest %s, %d acquired",
		u.Version, u.Slots, u.Open, u.InUse, u.Idle, u.Waiting, oldest, u.Acquired)
}

// holder is the name of the request that a lease was granted to.
func (s *script) holder(l *Lease) string {
	for name, r := range s.requests {
		if r.Session == l.session {
			return name
		}
	}
	return "nobody"
}
