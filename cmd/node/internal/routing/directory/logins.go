package directory

import "sluice.internal/sluice.git/configs"

// Logins decides which logins wait for the directory's source to be read again, under one
// configuration and one mapping.
type Logins struct {
	Router   *configs.Router
	Mapping  *Mapping
	Rereader *Rereader
	Unlisted *Unlisted
}

// unknownName returns the login's name if the directory has no bucket for it, or "" if a newer
// directory is not expected to route it. refused means that no other rule routes it either.
func (d Logins) unknownName(l configs.Login) (name string, refused bool) {
	c, decision := d.Router.Config().Directory, d.Router.Route(l, d.Mapping.Lookup)
	switch {
	case c.RefreshInterval == 0, // only the operator triggers a read
		decision.By == configs.ByRoute,
		decision.By == configs.ByDirectory && decision.Bucket != "",
		decision.By == configs.ByDatabaseList && c.Key == configs.DirectoryByDatabase:
		return "", false
	}
	return c.Key.Of(l), decision.Bucket == ""
}

// Reread returns a function that waits for a newer directory, or nil if the login need not wait.
func (d Logins) Reread(l configs.Login) (wait func()) {
	name, refused := d.unknownName(l)
	if name == "" {
		return nil
	}
	found, common := d.Unlisted.Has(name)
	if found && !refused {
		return nil
	}
	return d.Rereader.Request(common && !refused)
}

// Accepted notes that a login has succeeded.
func (d Logins) Accepted(l configs.Login) {
	if name, _ := d.unknownName(l); name != "" {
		d.Unlisted.Add(name)
	}
}

// BucketOf returns the bucket to which the directory sends a database, or "".
func (d Logins) BucketOf(database string) string {
	if decision := d.Router.Route(configs.Login{Database: database}, d.Mapping.Lookup); decision.By == configs.ByDirectory {
		return decision.Bucket
	}
	return ""
}
