package census

import (
	"slices"
	"strings"
)

// Via records the configured address that has led to the connection. It differs from the connection's own address
// after a redirect, or at a mirroring partner.
func (e *Entry) Via(origin string) { e.update(func() { e.origin = origin }) }

// isFormer reports whether none of a bucket's current addresses has led to the connection, or is its own.
func (e *Entry) isFormer(current []string) bool {
	return e.origin != "" && !slices.ContainsFunc(current, func(address string) bool {
		return strings.EqualFold(address, e.origin) || e.census.server(address) == e.server
	})
}

// Obsolete reports whether the connection was closed before it could become a session, belongs to a former address,
// and counts toward the limit at none of the current ones.
func (e *Entry) Obsolete(current []string) (obsolete bool) {
	e.update(func() {
		obsolete = e.abandoned() && e.isFormer(current) && !slices.ContainsFunc(current, func(address string) bool {
			s := e.census.server(address)
			return e.countsAt(s, s.name)
		})
	})
	return obsolete
}

// FormerAddresses returns the addresses that a bucket no longer has, but whose sessions are still open.
func (c *Census) FormerAddresses(current []string) (former []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := range c.entries {
		if e.loggedIn && !e.closed() && e.isFormer(current) {
			former = append(former, e.origin)
		}
	}
	slices.Sort(former)
	return slices.Compact(former)
}
