// Package census counts how many of a bucket's connections may be open at each server,
// and decides whether a server has room for another. It does no I/O. The correctness
// argument is in limits/DESIGN.md, under "Failover".
package census

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Errors of Admit.
var (
	ErrFull   = errors.New("the server may already have all of this node's connections")
	ErrSilent = errors.New("the server is not responding")
)

const (
	// silentProbeInterval is how long an unanswered connection attempt to a Silent server delays the
	// next one, measured from the attempt's start. A hung server may accept the abandoned attempts
	// when it wakes, and they must not exceed its limit.
	silentProbeInterval = 30 * time.Second
	// maxServers limits how many addresses without connections the census remembers.
	maxServers = 256
)

// Census has one entry for each connection of a bucket, from before its dial
// until it can no longer be open at its server. The zero value is ready to use,
// and is safe for concurrent use.
type Census struct {
	anyUnresponsive atomic.Bool  // at least one server is not Responsive
	declared        atomic.Bool  // the servers must be counted separately; see Declared
	anyStuck        atomic.Bool  // some IP address that is stuck (hostIP.stuck) may have connections
	distinctCount   atomic.Int32 // number of servers that an operator has declared distinct from others

	mu                 sync.Mutex
	limit              int
	servers            map[string]*server // keyed by address
	entries            map[*Entry]struct{}
	lastUnresponsiveAt time.Time // when a server last stopped being responsive
	scout              *Entry    // the one connection beyond the limit that learns a new server's name, or nil; see hosts.go
	wantsScout         bool      // a waiting request could open the scout connection; set by ReviewHosts
}

// server is the state of one server address.
type server struct {
	name               string // the server name from login responses; "" if unknown or not always the same
	ambiguous          bool
	state              atomic.Int32 // holds a State
	respondedAt        time.Time    // time of the latest response of any kind
	sessionRespondedAt time.Time    // when the server last sent a login response, or data on a logged-in connection
	nameLookups        nameLookupSchedule
	probe              *probe             // the handshake that tests whether the server hangs; nil if there is none
	entryCount         int                // number of entries at this address
	distinctFrom       []*server          // servers that an operator has declared distinct from this one; see Declare
	hostIPs            map[string]*hostIP // keyed by IP address; nil unless the address has a host name
}

// Entry is one connection. A nil *Entry is not counted.
type Entry struct {
	census *Census
	server *server

	// The remaining fields are guarded by Census.mu.
	refs            int
	hostIP          *hostIP // the IP address; nil before Connected, or if the address has no host name
	name            string  // the server name from the login response
	origin          string  // see Via
	admittedAt      time.Time
	preLoginDone    bool                 // PRELOGIN was answered, so a login may have been sent
	loggedIn        bool                 // the login response has arrived
	closeTimedOutAt time.Time            // when the wait for the server's close timed out; zero until then
	unreachableAt   time.Time            // see SetUnreachable; zero while the server acknowledges packets
	lastData        func() time.Duration // returns the time since the connection received data; negative if unknown
}

func (e *Entry) closed() bool { return !e.closeTimedOutAt.IsZero() }

// abandoned reports whether the connection was closed before it could become a session.
func (e *Entry) abandoned() bool { return e.closed() && !e.preLoginDone }

func (e *Entry) serverName() string { return cmp.Or(e.name, e.server.name) }

// countsAt reports whether the connection counts toward the limit of server s, whose name is given.
// Two addresses may lead to the same server, so a connection to another address counts too, unless:
//   - an operator has declared the two servers distinct;
//   - the two servers have reported different names;
//   - a name is unknown, and the connection was closed before it could log in.
func (e *Entry) countsAt(s *server, name string) bool {
	switch own := e.serverName(); {
	case e.server == s:
		return true
	case slices.Contains(e.server.distinctFrom, s), slices.Contains(s.distinctFrom, e.server):
		return false
	case own != "" && name != "":
		return own == name
	}
	return !e.abandoned()
}

// connectionsAt returns how many connections count toward the limit for a new connection to s.
func (c *Census) connectionsAt(s *server) (n int) {
	for e := range c.entries {
		if e.countsAt(s, s.name) {
			n++
		}
	}
	return n - c.stuckExemption(s).all
}

func (c *Census) server(address string) *server {
	address = strings.ToLower(address)
	if s := c.servers[address]; s != nil {
		return s
	}
	if c.servers == nil {
		c.servers, c.entries = map[string]*server{}, map[*Entry]struct{}{}
	}
	if len(c.servers) >= maxServers+len(c.entries) {
		maps.DeleteFunc(c.servers, func(_ string, s *server) bool { return s.entryCount == 0 })
	}
	c.servers[address] = &server{}
	return c.servers[address]
}

// SetLimit sets how many connections each server may have. Once it has returned, no server's
// count rises above the limit.
func (c *Census) SetLimit(limit int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = limit
}

// Add counts a connection without checking the limit, which the bucket has already checked.
func (c *Census) Add(address string, now time.Time) *Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.add(c.server(address), now)
}

func (c *Census) add(s *server, now time.Time) *Entry {
	e := &Entry{census: c, server: s, refs: 1, admittedAt: now}
	c.entries[e] = struct{}{}
	s.entryCount++
	return e
}

// Admit counts a connection if its server is below the limit, or if it may exceed the limit to learn a new server's
// name (Census.scout).
func (c *Census) Admit(address string, now time.Time) (*Entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.server(address)
	switch {
	case c.connectionsAt(s) < c.limit && !c.awaitsProbe(s, now):
		return c.add(s, now), nil
	case c.scoutExemption(s).all > 0:
		c.scout = c.add(s, now)
		return c.scout, nil
	case s.is(Silent):
		return nil, ErrSilent
	}
	return nil, ErrFull
}

// awaitsProbe reports whether a new connection to s must wait for the result of an earlier attempt.
// Two kinds of server get only one attempt at a time. One is a Silent server. The other is a server
// that takes over from an unresponsive one, until a login has confirmed its name.
func (c *Census) awaitsProbe(s *server, now time.Time) bool {
	silent := s.is(Silent)
	if !silent && (len(c.entries) < c.limit || !s.sessionRespondedAt.Before(c.lastUnresponsiveAt)) {
		return false
	}
	for e := range c.entries {
		isProbe := e.server == s && !e.loggedIn && !e.atStuckIP()
		if isProbe && (!e.closed() || silent && now.Sub(e.admittedAt) < silentProbeInterval) {
			return true
		}
	}
	return false
}

// Heaviest returns the highest number of connections that may currently be open at any one server. It
// leaves out Census.scout, which has no slot.
func (c *Census) Heaviest() (most int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	type place struct {
		server *server
		hostIP *hostIP
		name   string
	}
	seen := map[place]bool{}
	for at := range c.entries {
		p, n := place{at.server, at.hostIP, at.serverName()}, 0
		if seen[p] || at == c.scout {
			continue
		}
		seen[p] = true
		for e := range c.entries {
			if e == c.scout || e.server == p.server && !mayShareServer(e, at) {
				continue
			}
			// The total of a named server includes the connections to unnamed ones. The total of an unnamed
			// server leaves out the connections to other, named servers.
			if e.countsAt(p.server, p.name) && (p.name != "" || e.server == p.server || e.serverName() == "") {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

func (e *Entry) update(f func()) {
	if e == nil {
		return
	}
	e.census.mu.Lock()
	defer e.census.mu.Unlock()
	f()
}

// Hold adds a reference to the entry, which keeps the connection counted until a matching Release.
func (e *Entry) Hold() { e.update(func() { e.refs++ }) }

// Release drops a reference to the entry. The connection is no longer counted once none is left.
func (e *Entry) Release() {
	e.update(func() {
		if e.refs--; e.refs == 0 {
			e.census.remove(e)
		}
	})
}

func (c *Census) remove(e *Entry) {
	delete(c.entries, e)
	s := e.server
	s.entryCount--
	if e.hostIP != nil {
		e.hostIP.entryCount--
	}
	if c.scout == e {
		c.scout = nil
	}
	if s.entryCount == 0 && s.distinctFrom != nil {
		s.distinctFrom = nil
		c.distinctCount.Add(-1)
	}
}

// Greeted records that the server has answered PRELOGIN.
func (e *Entry) Greeted(now time.Time) {
	e.update(func() {
		e.preLoginDone = true
		e.recordResponse(now)
	})
}

// LoggedIn records that the server has accepted or refused the login, and the name that it gave,
// if any. lastData returns how long ago the connection received data, or a negative time.
func (e *Entry) LoggedIn(name string, lastData func() time.Duration, now time.Time) {
	e.update(func() {
		s := e.server
		e.loggedIn = true
		e.name = strings.ToLower(name)
		e.lastData = lastData
		s.sessionRespondedAt = now
		e.recordResponse(now)
		if e.hostIP != nil {
			e.hostIP.name = cmp.Or(e.name, e.hostIP.name)
		}
		switch {
		case name == "" || s.ambiguous:
		case s.name == "":
			s.name = e.name
		case s.name != e.name: // a listener or load balancer: the next login may reach any server
			s.name, s.ambiguous = "", true
		}
	})
}

// Unanswered records that the connection was closed locally, but not by its
// server.
func (e *Entry) Unanswered(now time.Time) { e.update(func() { e.closeTimedOutAt = now }) }

// Answered records that the server has closed the connection.
func (e *Entry) Answered(now time.Time) { e.update(func() { e.recordResponse(now) }) }

func (e *Entry) recordResponse(now time.Time) {
	e.server.recordResponse(now)
	e.hostIP.recordResponse(now)
}
