package census

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// One configured address leads to several servers when DNS moves its host name. The connections to a
// removed IP address stop counting toward the limit at the new IP address if the two report different
// server names. A full pool learns the new server's name by opening one connection beyond the limit, the
// scout.

// ErrSameServer is the error of a login that has reached a full server by another IP address.
var ErrSameServer = fmt.Errorf("the host name's new address reports no other server name: %w", ErrFull)

// hostIP is one IP address of a server's host name.
type hostIP struct {
	name             string // the server name in the latest login response that had one
	acceptedLogin    bool   // it has accepted a login, perhaps without giving a name
	respondedAt      time.Time
	entryCount       int
	inDNS            bool // the latest lookup returned the address
	removalConfirmed bool // lookups have confirmed the address's removal, and it has not been used since
	stuck            bool // DNS has removed the address, and it has sent nothing for a timeout
	declaredDistinct bool // an operator has declared it distinct from the host name's other IP addresses
}

func (h *hostIP) identified() bool { return h.name != "" || h.acceptedLogin }

// recordResponse notes a response. h may be nil.
func (h *hostIP) recordResponse(at time.Time) {
	if h != nil && at.After(h.respondedAt) {
		h.respondedAt = at
	}
}

func (s *server) hostIP(ip string) *hostIP {
	if s.hostIPs == nil {
		s.hostIPs = map[string]*hostIP{}
	}
	if s.hostIPs[ip] == nil {
		s.hostIPs[ip] = new(hostIP)
	}
	return s.hostIPs[ip]
}

func (e *Entry) atStuckIP() bool { return e.hostIP != nil && e.hostIP.stuck }

// atOtherServer reports whether the connection is known to be at another server than h, which is an IP
// address of s. h may be nil.
func (e *Entry) atOtherServer(s *server, h *hostIP) bool {
	if h == nil || e.hostIP == nil || e.server != s || e.hostIP == h {
		return false
	}
	name := cmp.Or(e.name, e.hostIP.name)
	return e.hostIP.declaredDistinct != h.declaredDistinct || name != "" && h.name != "" && name != h.name
}

// mayShareServer reports whether two connections of one configured address may be at the same server, so that Heaviest
// must count them together. A connection without an IP address yet is not counted with those at a stuck one, because
// MayDial does not let it dial there if that server is full.
func mayShareServer(a, b *Entry) bool {
	return !a.atOtherServer(b.server, b.hostIP) && !(a.hostIP == nil && b.atStuckIP()) && !(b.hostIP == nil && a.atStuckIP())
}

// Resolved records the IP addresses of a host name, and those whose removal this lookup confirms.
func (c *Census) Resolved(hostName string, ips, gone []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hostName = strings.ToLower(hostName)
	for address, s := range c.servers {
		if end := strings.IndexAny(address, `:\`); end < 0 || address[:end] != hostName {
			continue
		}
		for _, ip := range ips {
			s.hostIP(ip).stuck = false
		}
		for ip, h := range s.hostIPs {
			h.inDNS = slices.Contains(ips, ip)
			h.removalConfirmed = h.removalConfirmed || slices.Contains(gone, ip)
		}
		maps.DeleteFunc(s.hostIPs, func(_ string, h *hostIP) bool { return !h.inDNS && h.entryCount == 0 })
	}
}

// ReviewHosts returns the IP addresses that have just become stuck: DNS has removed them from their host name, and they
// have sent nothing for the timeout. wantsScout means that a request is waiting, for which the scout connection could
// be opened.
func (c *Census) ReviewHosts(wantsScout bool, timeout time.Duration, now time.Time) (stuck []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wantsScout = wantsScout
	anyStuck := false
	for _, s := range c.servers {
		for ip, h := range s.hostIPs {
			if h.removalConfirmed && !h.inDNS && !h.stuck && h.entryCount > 0 && c.silentFor(h, now) >= timeout {
				c.markStuck(h)
				stuck = append(stuck, ip)
			}
			anyStuck = anyStuck || h.stuck && h.entryCount > 0
		}
	}
	c.anyStuck.Store(anyStuck)
	return stuck
}

func (c *Census) markStuck(h *hostIP) {
	h.stuck = true
	c.declared.Store(true)
	c.anyStuck.Store(true)
}

func (c *Census) silentFor(h *hostIP, now time.Time) time.Duration {
	for e := range c.entries {
		if e.hostIP != h || e.lastData == nil {
			continue
		}
		if ago := e.lastData(); ago >= 0 {
			h.recordResponse(now.Add(-ago))
		}
	}
	return now.Sub(h.respondedAt)
}

// exemption is a number of connections that do not count toward the limit, and how many of them are
// closed locally.
type exemption struct{ all, closed int }

func (x exemption) orLarger(y exemption) exemption {
	if y.all > x.all {
		return y
	}
	return x
}

func (c *Census) exemptionOf(matches func(*Entry) bool) (x exemption) {
	for e := range c.entries {
		if !matches(e) {
			continue
		}
		x.all++
		if e.closed() {
			x.closed++
		}
	}
	return x
}

// stuckExemption returns the connections to stuck IP addresses that do not count toward the limit at some
// current IP address of s.
func (c *Census) stuckExemption(s *server) (x exemption) {
	for _, h := range s.hostIPs {
		if h.inDNS && c.anyStuck.Load() {
			x = x.orLarger(c.exemptionOf(func(e *Entry) bool { return e.atStuckIP() && e.atOtherServer(s, h) }))
		}
	}
	return x
}

// scoutExemption returns the connections to stuck IP addresses that must be exempted for one more
// connection to fit at s. It returns none if there is a scout already, or if a scout could learn nothing.
func (c *Census) scoutExemption(s *server) exemption {
	for _, h := range s.hostIPs {
		if h.inDNS && h.identified() {
			return exemption{}
		}
	}
	stuck := c.exemptionOf(func(e *Entry) bool { return e.server == s && e.atStuckIP() && e.hostIP.name != "" })
	needed := c.connectionsAt(s) - c.limit + 1
	if c.scout != nil || needed <= 0 || needed > stuck.all {
		return exemption{}
	}
	return exemption{needed, min(needed, stuck.closed)}
}

// fitsAt reports whether the server at h has room for the connection.
func (e *Entry) fitsAt(h *hostIP) bool {
	c := e.census
	if !c.declared.Load() {
		return true // no IP address has ever been counted separately
	}
	others := 0
	for o := range c.entries {
		if o != e && o.countsAt(e.server, e.server.name) && !o.atOtherServer(e.server, h) {
			others++
		}
	}
	return others < c.limit
}

// MayDial returns ErrFull if the server at an IP address of the connection's host name has no room.
// mayScout means that the caller will call Accepted after the login.
func (e *Entry) MayDial(ip string, mayScout bool) (err error) {
	e.update(func() {
		h := e.server.hostIP(ip)
		scouts := mayScout && e.census.scout == e && !h.identified()
		if !scouts && !e.fitsAt(h) {
			err = ErrFull
		}
	})
	return err
}

// Connected records the IP address that the connection has reached. Call it at most once.
func (e *Entry) Connected(ip string) {
	e.update(func() {
		if e.server.hostIPs != nil { // the address has a host name
			e.hostIP = e.server.hostIP(ip)
			e.hostIP.entryCount++
		}
	})
}

// Accepted must be called after LoggedIn if the server has accepted the login. After ErrSameServer, the
// connection must be closed unused.
func (e *Entry) Accepted() (err error) {
	e.update(func() {
		c, h := e.census, e.hostIP
		if h == nil {
			return
		}
		h.acceptedLogin = true
		h.removalConfirmed = h.removalConfirmed && !h.inDNS
		h.declaredDistinct = h.declaredDistinct && h.removalConfirmed
		switch {
		case (c.scout == e || c.anyStuck.Load()) && !e.fitsAt(h):
			err = ErrSameServer
		case c.scout == e:
			c.scout = nil
		}
	})
	return err
}
