package bucket

import (
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
)

// Vacate closes the idle connections to a database, for a client that needs
// exclusive access to drop, rename or restore it. For a while, released
// connections to it are closed too. Connections in use are not interrupted.
type Vacate struct {
	Database string // case-insensitive; "" means all databases
	// Done, if not nil, is called once, when the idle connections are closed.
	// It must not block.
	Done func()
}

func (Vacate) bucketMsg() {}

// Discarded answers for a governor that has stopped.
func (v Vacate) Discarded() {
	if v.Done != nil {
		v.Done()
	}
}

// vacantFor is how long after a Vacate released connections to the database
// are closed, and none is opened for MinIdle.
const vacantFor = 5 * time.Second

// vacancy is the period of one Vacate.
type vacancy struct{ since, until time.Time }

// vacancies tracks the vacated databases, and all connections that are being
// closed.
type vacancies struct {
	vacant  map[string]vacancy         // by lowercase name
	closing map[*backend.Conn]struct{} // being closed, for any reason
}

func newVacancies() vacancies {
	return vacancies{vacant: map[string]vacancy{}, closing: map[*backend.Conn]struct{}{}}
}

// vacate closes the idle connections to a database. It drops the cached login
// responses for it, so that the next login checks that it still exists.
func (s *state) vacate(database string, now time.Time) []effect {
	s.vacancies.vacant[strings.ToLower(database)] = vacancy{now, now.Add(vacantFor)}
	s.logins.ForgetDatabase(database)
	out := s.recallAll(now)
	for _, c := range s.conns.idle.oldestFirst() {
		if database == "" || c.MayBeIn(database) {
			s.conns.idle.remove(c)
			out = append(out, s.close(c, "database released"))
		}
	}
	return out
}

// mustClose reports whether a released connection must be closed because its
// database was vacated.
func (s *vacancies) mustClose(c *backend.Conn, now time.Time) bool {
	for database, v := range s.vacant {
		if (c.Born.Before(v.since) || database != "" && now.Before(v.until)) && (database == "" || c.MayBeIn(database)) {
			return true
		}
	}
	return false
}

// markClosing records a connection that is being closed. A Vacate may arrive
// before the server has ended its session.
func (s *vacancies) markClosing(c *backend.Conn) { s.closing[c] = struct{}{} }

// countToClose counts the leased connections that will be closed on release,
// however late that is.
func (s *vacancies) countToClose(cs *connections) (n int) {
	for _, l := range cs.leases {
		for database, v := range s.vacant {
			if c := l.Conn; c != nil && c.Born.Before(v.since) && (database == "" || c.MayBeIn(database)) || c == nil && database == "" && l.Granted.Before(v.since) {
				n++
				break
			}
		}
	}
	return n
}

// blocksMinIdle reports whether a vacancy forbids opening a MinIdle connection
// with key k.
func (s *vacancies) blocksMinIdle(k *backend.Key, now time.Time) bool {
	for database, v := range s.vacant {
		if now.Before(v.until) && database != "" && (k.Database == "" || strings.EqualFold(k.Database, database)) {
			return true
		}
	}
	return false
}

// expire drops the vacancies whose period is over and whose older connections
// have all been released.
func (s *vacancies) expire(cs *connections, now time.Time) {
	if len(s.vacant) == 0 {
		return
	}
	oldest := now
	for c := range cs.inUse() {
		if c.Born.Before(oldest) {
			oldest = c.Born
		}
	}
	for database, v := range s.vacant {
		if !now.Before(v.until) && !oldest.Before(v.since) {
			delete(s.vacant, database)
		}
	}
}

// mayBeConnected reports whether a connection that is closing, being cleaned
// or unclaimed may still be in a database. With leases, leased connections
// count too.
func (s *vacancies) mayBeConnected(cs *connections, database string, leases bool) bool {
	in := func(c *backend.Conn) bool { return c != nil && (database == "" || c.MayBeIn(database)) }
	for c := range s.closing {
		if in(c) {
			return true
		}
	}
	for _, b := range cs.busy {
		if in(b.conn) {
			return true
		}
	}
	for _, d := range cs.dials { // an unclaimed dial is closed as soon as it completes
		if d.unclaimed() && (database == "" || d.to.database == "" || strings.EqualFold(d.to.database, database)) {
			return true
		}
	}
	if leases {
		for _, l := range cs.leases {
			if in(l.Conn) {
				return true
			}
		}
	}
	return false
}

// vacating polls until no connection blocks a Vacate.
type vacating struct {
	Vacate
	grace time.Time
}

// A client that has just disconnected may not have released its connection
// yet, so Vacate also waits for leased connections, for up to leaveGrace.
const (
	leaveGrace = 250 * time.Millisecond
	leavePoll  = 5 * time.Millisecond
)

func (g *Governor) vacate(c *actor.Context[Msg], m Vacate, now time.Time) {
	g.run(c, append(g.state.vacate(m.Database, now), g.state.serveNext()...))
	g.vacating(c, vacating{m, now.Add(leaveGrace)}, now)
}

func (g *Governor) vacating(c *actor.Context[Msg], m vacating, now time.Time) {
	switch {
	case m.Done == nil:
	case g.state.vacancies.mayBeConnected(&g.state.conns, m.Database, now.Before(m.grace)):
		c.After(leavePoll, m)
	default:
		m.Done()
	}
}
