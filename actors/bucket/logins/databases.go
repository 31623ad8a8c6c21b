package logins

import "strings"

// databaseUse describes the databases that a user has logged in to.
type databaseUse struct {
	first   string
	several bool
}

// RecordDatabase records that the server has accepted a user's login to a database, and that the user is a login of
// the server, not of a contained database.
func (c *Cache) RecordDatabase(user, database string) {
	switch use, known := c.databases[user]; {
	case !known:
		putBounded(c.databases, maxProofs, user, databaseUse{first: database})
	case !use.several && !strings.EqualFold(use.first, database):
		c.databases[user] = databaseUse{several: true}
	}
}

// IsServerLogin reports whether RecordDatabase has seen a user.
func (c *Cache) IsServerLogin(user string) bool {
	_, known := c.databases[user]
	return known
}

// UsesSeveralDatabases reports whether RecordDatabase has seen more than one database for a user.
func (c *Cache) UsesSeveralDatabases(user string) bool { return c.databases[user].several }
