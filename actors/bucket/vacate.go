package bucket

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/backend"
)

// Vacate closes the idle connections to a database, for a client that needs
// exclusive access to drop, rename or restore it. For a while, released
// connections to it are closed too. Connections in use are not interrupted.
type Vacate struct {
	Database string // case-insensitive; "" means all databases
	// Login, if set, selects the connections of a login that is about to be altered or
	// dropped, instead of those to a database.
	Login string
	// Until, if not nil, replaces the fixed period: released connections are closed until this
	// channel is closed. A connection that was opened before the channel was closed is never reused afterwards.
	Until <-chan struct{}
	// Reuse relaxes Until: after the first seconds, busy connections are reused for a few seconds each.
	// Set it if the statement runs at the start of its request, or waits for other sessions.
	Reuse bool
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

// vacateDuration is how long a Vacate without Until stays in effect. During that time, connections
// to the database are closed on release, and none is opened for MinIdle.
const vacateDuration = 5 * time.Second

// loginChangeDelay is the assumed time from a login's Vacate without Until to the end of the ALTER
// LOGIN or DROP LOGIN. A connection opened during that time may still have the login's old defaults.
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

// mayInclude reports whether a connection with this user and database could belong to s. An empty
// argument means "unknown", and matches.
func (s scope) mayInclude(user, database string) bool {
	if s.login != "" {
		return user == "" || logins.FoldName(user) == s.login
	}
	return s.all() || database == "" || strings.EqualFold(database, s.database)
}

// vacancy is the remaining effect of Vacate messages. A connection is closed if it was opened before openedBefore, or
// is released before releasedBefore.
type vacancy struct {
	openedBefore, releasedBefore time.Time
	reuse                        reuseState // applies only while a Vacate waits for its Until channel
}

// openVacancy is a Vacate whose Until channel has not been seen closed.
type openVacancy struct {
	which    scope
	until    <-chan struct{}
	mayReuse bool
}

// vacancies tracks the databases and logins for which a Vacate is in effect, and all
// connections that are being closed.
type vacancies struct {
	vacant  map[scope]vacancy
	open    []openVacancy
	closing map[*backend.Conn]struct{} // connections that are being closed, for any reason

	checkScheduled bool // a reuseCheck is pending
}

func newVacancies() vacancies {
	return vacancies{vacant: map[scope]vacancy{}, closing: map[*backend.Conn]struct{}{}}
}

// extend records a vacancy without shortening an earlier one of the same scope.
func (s *vacancies) extend(which scope, since, until time.Time) {
	v := s.vacant[which]
	if since.After(v.openedBefore) {
		v.openedBefore = since
	}
	if until.After(v.releasedBefore) {
		v.releasedBefore = until
	}
	s.vacant[which] = v
}

// isOpen reports whether a Vacate of this scope is waiting for its Until channel.
func (s *vacancies) isOpen(which scope) bool {
	return slices.ContainsFunc(s.open, func(o openVacancy) bool { return o.which == which })
}

// vacate closes the idle connections to a database or of a login. It records the scope, so that
// leased connections are closed on release. It also drops the matching cached login responses, so
// that the next login reaches the server.
func (s *state) vacate(m Vacate, now time.Time) []effect {
	which := m.scope()
	switch {
	case m.Until != nil:
		s.vacancies.open = append(s.vacancies.open, openVacancy{which, m.Until, m.Reuse})
		s.vacancies.startReusePeriod(which, now.Add(vacateDuration))
	case which.login != "":
		s.vacancies.extend(which, now.Add(loginChangeDelay), now.Add(loginChangeDelay))
	default:
		s.vacancies.extend(which, now, now.Add(vacateDuration))
	}
	out := s.retireScope(which, now)
	if which.all() {
		out = append(out, s.closeSpares()...)
	}
	return append(out, s.recallAll(now)...)
}

// retireScope closes a scope's idle connections, marks its others to be closed on release, and forgets
// its cached logins.
func (s *state) retireScope(which scope, now time.Time) []effect {
	s.vacancies.extend(which, now, now)
	which.forgetLogins(s.logins)
	return s.closeIdleIn(which, func(*backend.Conn) bool { return true })
}

// closeIdleIn closes the idle connections of a scope for which due is true.
func (s *state) closeIdleIn(which scope, due func(*backend.Conn) bool) []effect {
	why := "database released"
	if which.login != "" {
		why = "login changed"
	}
	return s.closeIdleIf(why, func(c *backend.Conn) bool { return due(c) && which.has(c) })
}

func (s scope) forgetLogins(cache *logins.Cache) {
	if s.login != "" {
		cache.ForgetLogin(s.login)
	} else {
		cache.ForgetDatabase(s.database)
	}
}

// endVacancies ends each Vacate whose Until channel is closed. The governor calls it at the start of each turn, so the
// end needs no message that a full mailbox could lose. The statement that needed the Vacate may have taken effect at
// any time until now, so all earlier connections and cached logins are outdated.
func (s *state) endVacancies(now time.Time) (out []effect) {
	s.vacancies.open = slices.DeleteFunc(s.vacancies.open, func(o openVacancy) bool {
		select {
		case <-o.until:
			out = append(out, s.retireScope(o.which, now)...)
			return true
		default:
			return false
		}
	})
	return out
}

// mustClose reports whether a released connection must be closed because a Vacate
// applies to its database or login.
func (s *vacancies) mustClose(c *backend.Conn, now time.Time) bool {
	for which, v := range s.vacant {
		releasedTooSoon := !which.all() && now.Before(v.releasedBefore)
		if which.has(c) && (c.Born.Before(v.openedBefore) || releasedTooSoon || s.forbidsReuse(which)) {
			return true
		}
	}
	return false
}

// markClosing records that c is being closed. A later Vacate must wait for c too, because the
// server may not have ended c's session yet.
func (s *vacancies) markClosing(c *backend.Conn) { s.closing[c] = struct{}{} }

// countToClose counts the leased connections that a Vacate will close when they are released,
// however late that is.
func (s *vacancies) countToClose(cs *connections) (n int) {
	for _, l := range cs.leases {
		for which, v := range s.vacant {
			closesPooled := l.Conn != nil && l.Conn.Born.Before(v.openedBefore) && which.has(l.Conn)
			closesDedicated := l.Conn == nil && which.all() && l.Granted.Before(v.openedBefore)
			if closesPooled || closesDedicated {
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
		if !which.all() && which.mayInclude(k.User, k.Database) && (now.Before(v.releasedBefore) || s.isOpen(which)) {
			return true
		}
	}
	return false
}

// expire forgets the Vacate messages that no longer have an effect. A Vacate is kept until its
// period is over and no connection from before that period is still in use or being opened.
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
	for _, d := range cs.dials {
		if d.began.Before(oldest) {
			oldest = d.began
		}
	}
	for which, v := range s.vacant {
		if !now.Before(v.releasedBefore) && !oldest.Before(v.openedBefore) && !s.isOpen(which) {
			delete(s.vacant, which)
		}
	}
}

// mayBeConnected reports whether a Vacate still has to wait for a connection in its scope. It waits
// for connections that are closing or being cleaned, and for dials that no request waits for. If
// leases is true, it also waits for leased connections.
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

func (g *governor) vacate(c *actor.Context[Msg], m Vacate, now time.Time) {
	g.run(c, append(g.state.vacate(m, now), g.state.serveNext()...))
	g.scheduleReuseCheck(c)
	g.pollVacate(c, vacatePoll{m, now.Add(vacateLeaseGrace)}, now)
}

func (g *governor) pollVacate(c *actor.Context[Msg], m vacatePoll, now time.Time) {
	switch {
	case m.Done == nil:
	case g.state.vacancies.mayBeConnected(&g.state.conns, m.scope(), now.Before(m.grace)):
		c.After(vacatePollInterval, m)
	default:
		m.Done()
	}
}
