package directory

import (
	"slices"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/rules"
)

// Logins decides whether a login should wait while the directory is read again, because it may belong
// to a new tenant. A Logins value is valid for only one configuration and one mapping.
type Logins struct {
	Router   *rules.Router
	Mapping  *Mapping
	Rereader *Rereader
	Unlisted *Unlisted
}

// unknownName returns the name under which the directory would list l, if reading the directory again
// might give l a bucket. It returns "" if a route, a database list or the directory already decides.
// refused is true if no fallback routes l either, so that the login would fail now.
func (d Logins) unknownName(l configs.Login) (name string, refused bool) {
	c, decision := d.Router.Config().Directory, d.Router.Route(l, d.Mapping.Lookup)
	switch {
	case decision.By == rules.ByRoute,
		decision.By == rules.ByDirectory && decision.Bucket != "",
		decision.By == rules.ByDatabaseList && c.Key == configs.DirectoryByDatabase:
		return "", false
	}
	return c.Key.Of(l), decision.Bucket == ""
}

// Reread requests a new read of the directory if l may belong to a new tenant. It returns a function
// that waits for that read, or nil if the login need not wait. See Rereader.Request for the result.
func (d Logins) Reread(l configs.Login) (wait func() (mayRoute bool)) {
	name, refused := d.unknownName(l)
	if name == "" {
		return nil
	}
	c := d.Router.Config()
	added, stored := d.Unlisted.Has(c.Directory.Key, name)
	if added && !refused {
		return nil
	}
	isSystem := c.Directory.Key == configs.DirectoryByDatabase && slices.Contains(systemDatabases, configs.FoldName(name))
	return d.request(l, !refused && !stored && !isSystem && len(c.Buckets) > 1)
}

// systemDatabases exist on every server, and are never new tenants.
var systemDatabases = []string{"master", "model", "msdb", "tempdb"}

// RereadForNewDatabase is like Reread, for a database that a client creates. The database may belong to another
// server even if its name has no fallback.
func (d Logins) RereadForNewDatabase(database string) (wait func() (isCurrent bool)) {
	l := configs.Login{Database: database}
	name, _ := d.unknownName(l)
	if name == "" || len(d.Router.Config().Buckets) == 1 {
		return nil
	}
	return d.request(l, true)
}

func (d Logins) request(l configs.Login, mayMisroute bool) (wait func() bool) {
	if d.Router.Config().Directory.RefreshInterval == 0 { // only the operator triggers a read
		if mayMisroute && d.Rereader.LastReadFailed() {
			return func() bool { return false }
		}
		return nil
	}
	return d.Rereader.Request(mayMisroute, func(m *Mapping) bool {
		now := d.Router.Route(l, m.Lookup)
		return now.By == rules.ByDirectory && now.Bucket != ""
	})
}

// Accepted is called after a successful login. If the directory does not list the login's name,
// Accepted adds the name to d.Unlisted, so that later logins with it do not wait for a new read.
func (d Logins) Accepted(l configs.Login) {
	if name, _ := d.unknownName(l); name != "" {
		d.Unlisted.Add(d.Router.Config().Directory.Key, name)
	}
}

// BucketOf returns the bucket to which the directory sends a database, or "".
func (d Logins) BucketOf(database string) string {
	if decision := d.Router.Route(configs.Login{Database: database}, d.Mapping.Lookup); decision.By == rules.ByDirectory {
		return decision.Bucket
	}
	return ""
}
