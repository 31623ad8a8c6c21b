package bucket

import (
	"cmp"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket/internal/logins"
)

// Vacate closes the idle connections to a database, for a client that needs
// exclusive access to drop, rename or restore it. For a while, released
// connections to it are closed too. Connections in use are not interrupted.
type Vacate struct {
	Database string // case-insensitive; "" means all databases
	// Login, if set, selects the connections of a login that is about to be altered or
	// dropped, instead of those to a database.
	Login string
	// Done, if not nil, is called once, when the idle connections are closed.
	// It must not block.
	Done func()
}

func (Vacate) bucketMsg() {}

// Discarded calls Done if the governor stopped without reading the message.
func (v Vacate) Discarded() {
	if v.Done != nil {
		v.Done()
	}
}

// vacateDuration is how long a Vacate stays in effect. During that time, connections
// to the database are closed on release, and none is opened for MinIdle.
const vacateDuration = 5 * time.Second

// loginChangeDelay is how soon after a Vacate the server is assumed to have changed the login. It
// includes the wait for other nodes. Connections that are opened sooner may have the old defaults.
const loginChangeDelay = 3 * time.Second

// scope selects the connections of a login or to a database, by lowercase name. The zero value selects all.
type scope struct{ database, login string }

func (v Vacate) scope() scope {
	if v.Login != "" {
		return scope{login: cmp.Or(logins.FoldName(v.Login), v.Login)} // a name of only spaces must not select all connections
	}
	return scope{database: strings.ToLower(v.Database)}
}

func (s scope) all() bool { return s == scope{} }

func (s scope) has(c *backend.Conn) bool {
	if s.login != "" {
		return logins.FoldName(c.Key.User) == s.login
	}
	return s.all() || c.MayBeIn(s.database)
}

// mayInclude reports whether a new connection may be in the scope. An empty name matches any.
func (s scope) mayInclude(user, database string) bool {
	if s.login != "" {
		return user == "" || logins.FoldName(user) == s.login
	}
	return s.all() || database == "" || strings.EqualFold(database, s.database)
}

// vacancy is the period during which one Vacate is in effect.
type vacancy struct{ since, until time.Time }

// vacancies tracks the databases for which a Vacate is in effect, and all
// connections that are being closed.
type vacancies struct {
	vacant  map[scope]vacancy
	closing map[*backend.Conn]struct{} // connections that are being closed, for any reason
}

func newVacancies() vacancies {
	return vacancies{vacant: map[scope]vacancy{}, closing: map[*backend.Conn]struct{}{}}
}

// vacate closes the idle connections in a scope. It drops the cached login
// responses for it, so that the server answers the next login.
func (s *state) vacate(which scope, now time.Time) []effect {
	why := "database released"
	if which.login != "" {
		changed := now.Add(loginChangeDelay)
		s.vacancies.vacant[which], why = vacancy{changed, changed}, "login changed"
		s.logins.ForgetLogin(which.login)
	} else {
		s.vacancies.vacant[which] = vacancy{now, now.Add(vacateDuration)}
		s.logins.ForgetDatabase(which.database)
	}
	out := s.recallAll(now)
	for _, c := range s.conns.idle.oldestFirst() {
		if which.has(c) {
			s.conns.idle.remove(c)
			out = append(out, s.close(c, why))
		}
	}
	return out
}

// mustClose reports whether a released connection must be closed because a Vacate
// applies to its database or login.
func (s *vacancies) mustClose(c *backend.Conn, now time.Time) bool {
	for which, v := range s.vacant {
		if (c.Born.Before(v.since) || !which.all() && now.Before(v.until)) && which.has(c) {
			return true
		}
	}
	return false
}

// markClosing records a connection that is being closed. A Vacate may arrive
// before the server has ended its session.
func (s *vacancies) markClosing(c *backend.Conn) { s.closing[c] = struct{}{} }

// countToClose counts the leased connections that a Vacate will close when they are released,
// however late that is.
func (s *vacancies) countToClose(cs *connections) (n int) {
	for _, l := range cs.leases {
		for which, v := range s.vacant {
			if c := l.Conn; c != nil && c.Born.Before(v.since) && which.has(c) || c == nil && which.all() && l.Granted.Before(v.since) {
				n++
				break
			}
		}
	}
	return n
}

// blocksMinIdle reports whether a Vacate in effect forbids opening a MinIdle
// connection with key k.
func (s *vacancies) blocksMinIdle(k *backend.Key, now time.Time) bool {
	for which, v := range s.vacant {
		if now.Before(v.until) && !which.all() && which.mayInclude(k.User, k.Database) {
			return true
		}
	}
	return false
}

// expire drops each Vacate whose period is over, once the connections that predate
// it have all been released.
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
	for which, v := range s.vacant {
		if !now.Before(v.until) && !oldest.Before(v.since) {
			delete(s.vacant, which)
		}
	}
}

// mayBeConnected reports whether a scope may still have a connection that is
// closing, being cleaned, or being opened for no request. If the leases flag is
// set, leased connections count too.
func (s *vacancies) mayBeConnected(cs *connections, which scope, leases bool) bool {
	in := func(c *backend.Conn) bool { return c != nil && which.has(c) }
	for c := range s.closing {
		if in(c) {
			return true
		}
	}
	for _, b := range cs.cleanings {
		if in(b.conn) {
			return true
		}
	}
	for _, d := range cs.dials { // a connection that no request waits for is closed once its dial completes
		if d.unclaimed() && which.mayInclude("", d.to.database) {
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

// vacatePoll is a message that the governor sends itself until no connection blocks a Vacate.
type vacatePoll struct {
	Vacate
	grace time.Time
}

// A client that has just disconnected may not have released its connection
// yet, so Vacate also waits for leased connections, for up to vacateLeaseGrace.
const (
	vacateLeaseGrace   = 250 * time.Millisecond
	vacatePollInterval = 5 * time.Millisecond
)

func (g *Governor) vacate(c *actor.Context[Msg], m Vacate, now time.Time) {
	g.run(c, append(g.state.vacate(m.scope(), now), g.state.serveNext()...))
	g.pollVacate(c, vacatePoll{m, now.Add(vacateLeaseGrace)}, now)
}

func (g *Governor) pollVacate(c *actor.Context[Msg], m vacatePoll, now time.Time) {
	switch {
	case m.Done == nil:
	case g.state.vacancies.mayBeConnected(&g.state.conns, m.scope(), now.Before(m.grace)):
		c.After(vacatePollInterval, m)
	default:
		m.Done()
	}
}
