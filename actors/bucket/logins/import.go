package logins

import "sluice.internal/sluice.git/tds"

// Import is Retain for a login that the server accepted at an unknown time. Its password may be outdated,
// so it does not replace the login that Newest returns. It evicts no other login.
func (c *Cache) Import(id ID, login *tds.Login7) (ref uint64) {
	if c.sealed.byID.Len() == maxStoredLogins && c.sealed.peek(id) == nil {
		return 0
	}
	pool := c.sealed.hashKey(id)
	newest, known := c.sealed.newest[pool]
	ref = c.Retain(id, login)
	if known {
		c.sealed.newest[pool] = newest
	}
	return ref
}
