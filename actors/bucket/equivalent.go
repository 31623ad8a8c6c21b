package bucket

import (
	"cmp"
	"slices"
	"time"

	"sluice.internal/sluice.git/backend"
)

// A request prefers a connection with its own pool key. Failing that, it takes an equivalent
// connection rather than wait or replace one. An equivalent connection may differ in these ways:
//   - It has another application name, if Key.OtherApps allows that.
//   - It requested other feature extensions, but the server ignored the difference.
//   - Its login named no language, or used another name, and got the request's language.
//   - Its packet size is 4096, and the request asks for 8000.
//
// Without this, nearly every request would log in when applications and drivers outnumber the
// connections.

// The default packet sizes of drivers. A client that chose another size always gets it.
const (
	smallPacket = 4096
	largePacket = 8000
)

func (r *Request) takesOtherApp() bool { return r.Key.OtherApps && !r.OwnAppName }

// negotiation is what the server agreed to at a login. A field is "" if it is unknown.
type negotiation struct{ features, language string }

func (r *Request) negotiation() negotiation { return negotiation{r.Negotiated, r.Language} }

// negotiationOf is empty outside transaction pooling. a may be nil.
func negotiationOf(a *backend.Answer) negotiation {
	if a == nil || a.Negotiated == "" {
		return negotiation{}
	}
	return negotiation{a.Negotiated, a.Language}
}

func negotiatedBy(c *backend.Conn) negotiation { return negotiationOf(c.Answer) }

// serves reports whether c can serve r.
func serves(c *backend.Conn, r *Request) bool { return equivalent(&c.Key, negotiatedBy(c), r) }

// servesAlike reports whether c can serve r, and no client could tell it from a connection with r's own pool key.
func servesAlike(c *backend.Conn, r *Request) bool {
	return c.Key.AppName == r.Key.AppName && c.Key.PacketSize == r.Key.PacketSize && serves(c, r)
}

// AlikeKey returns a key that is equal for connections among which a request chooses only by their setups.
func AlikeKey(c *backend.Conn) backend.Key {
	k := groupKey(c.Key, negotiatedBy(c))
	k.AppName = c.Key.AppName
	return k
}

// equivalent reports whether a connection with a key and a negotiation can serve r.
func equivalent(key *backend.Key, negotiated negotiation, r *Request) bool {
	k := *key
	if r.takesOtherApp() {
		k.AppName = r.Key.AppName
	}
	if negotiated.language != "" && negotiated.language == r.Language {
		k.Language = r.Key.Language
	}
	if negotiated.features != "" && negotiated.features == r.Negotiated {
		k.Features = r.Key.Features
		if k.PacketSize == smallPacket && r.Key.PacketSize == largePacket {
			k.PacketSize = largePacket
		}
	}
	return k == r.Key
}

// groupKey reduces k to the fields that all equivalent (interchangeable) connections have in common.
func groupKey(k backend.Key, negotiated negotiation) backend.Key {
	if k.OtherApps {
		k.AppName = ""
	}
	k.Features = cmp.Or(negotiated.features, k.Features)
	k.Language = cmp.Or(negotiated.language, k.Language)
	return k
}

// familyKey is like groupKey, but also treats a packet size of 4096 as 8000. A request for 8000 can
// use connections of either size.
func familyKey(k backend.Key, negotiated negotiation) backend.Key {
	if negotiated.features != "" && k.PacketSize == smallPacket {
		k.PacketSize = largePacket
	}
	return groupKey(k, negotiated)
}

func familyOf(c *backend.Conn) backend.Key { return familyKey(c.Key, negotiatedBy(c)) }

// families is a set of results of familyKey.
type families map[backend.Key]bool

func (f families) has(k backend.Key, a *backend.Answer) bool {
	return f[familyKey(k, negotiationOf(a))]
}

// families returns those of the open connections.
func (cs *connections) families() families {
	open := families{}
	for _, c := range cs.idle.oldestFirst() {
		open[familyOf(c)] = true
	}
	for c := range cs.inUse() {
		open[familyOf(c)] = true
	}
	return open
}

// idleEquivalent returns idle connections that are equivalent to those of r's key, or nil.
func (s *state) idleEquivalent(r *Request, now time.Time) *idleStack {
	needsOwnKey := !r.takesOtherApp() && r.Negotiated == ""
	if needsOwnKey || r.Dedicated || s.conns.idle.len() == 0 || !s.hasVerifiedLogin(r, now) {
		return nil
	}
	if s.lockout.AwaitsSecondAttempt(r.Digest, r.Key.Database) { // the login may be disabled
		return nil
	}
	var best *idleStack
	for _, stack := range s.conns.idle.byKey { // prefer the stack whose connection has been idle longest
		// After a server upgrade, the connections of one key can have different features.
		if len(stack.conns) == 0 || slices.ContainsFunc(stack.conns, func(c *backend.Conn) bool { return !serves(c, r) }) || s.blockedByReservation(stack, r) {
			continue
		}
		if best == nil || stack.conns[0].IdleSince.Before(best.conns[0].IdleSince) {
			best = stack
		}
	}
	return best
}
