package logins

import "strings"

// databaseUse describes the databases that a user has logged in to.
type databaseUse struct {
	first   string
	several bool
}

func recordUse[K comparable](uses map[K]databaseUse, who K, database string) {
	switch use, known := uses[who]; {
	case !known:
		putBounded(uses, maxProofs, who, databaseUse{first: database})
	case !use.several && !strings.EqualFold(use.first, database):
		uses[who] = databaseUse{several: true}
	}
}

// RecordDatabase records that the server has accepted a user's login to a database, and that the user is a login of
// the server, not of a contained database.
func (c *Cache) RecordDatabase(user, database string) { recordUse(c.databases, user, database) }

// IsServerLogin reports whether RecordDatabase has seen a user.
func (c *Cache) IsServerLogin(user string) bool {
	_, known := c.databases[user]
	return known
}

// UsesSeveralDatabases reports whether RecordDatabase has seen more than one database for a user.
func (c *Cache) UsesSeveralDatabases(user string) bool { return c.databases[user].several }
