package client

import (
	"cmp"
	"fmt"

	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// maxCreatedDatabaseChecks limits how many of the databases that one request creates are checked
// for being on the wrong server. Each check may wait for the tenant directory.
const maxCreatedDatabaseChecks = 4

// BeforeDatabaseChange runs before a request that may create, drop, rename, restore or alter a
// database or login. It closes the idle connections that would block the request, and retires those
// of a changed login. It also warns if a database is created on the wrong server. It may block for
// a bounded time.
//
// The first argument is the client's current database, or "" for the login's database. If whole is
// false, payload is only the start of the request. If pipelined is true, another response is in
// progress, so warnings go only to the log.
func (c *Conn) BeforeDatabaseChange(in string, typ tds.PacketType, payload []byte, whole, pipelined bool) {
	exclusive, created, logins := statement.Affected(typ, payload, whole, c.Version())
	if c.host.RetireLogin != nil {
		for _, login := range logins {
			c.host.RetireLogin(c.Bucket().ID, login)
		}
	}
	if c.host.CloseIdle != nil {
		closeIdle(&c.Profile, exclusive, in)
	}
	if c.host.Misplaced != nil {
		warnOfMisplaced(&c.Profile, &c.Wire, created, !pipelined)
	}
}

// closeIdle closes the idle connections that would block exclusive access to databases.
func closeIdle(c *Profile, databases []string, in string) {
	for _, database := range databases {
		if database == statement.CurrentDatabase {
			database = cmp.Or(in, c.hello.database)
		}
		if database != "" {
			c.host.CloseIdle(c.Bucket().ID, database)
		}
	}
}

// warnOfMisplaced logs a warning if the client creates a database on one server, but logins to that
// database are routed to another. If notify is set, the client also gets the warning, as a message
// at the start of its response.
func warnOfMisplaced(c *Profile, w *Wire, created []string, notify bool) {
	for _, database := range created[:min(len(created), maxCreatedDatabaseChecks)] {
		home := c.host.Misplaced(c, database)
		if home == "" {
			continue
		}
		who := c.Client()
		c.host.Log.Warn("CREATE DATABASE runs on another server than the database is routed to",
			"database", database, "bucket", who.Bucket, "routed_to", home, "user", who.User, "app", who.App)
		if notify {
			w.sendInfo(fmt.Sprintf("Sluice: CREATE DATABASE %q runs on bucket %s, but that database is routed to bucket %s, where it will not be found. Create it there, or route this application by user or server name.",
				database, who.Bucket, home))
		}
	}
}
