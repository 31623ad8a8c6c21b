package session

import (
	"cmp"
	"fmt"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/internal/refusal"
)

// checkNewDatabases returns an error unless the databases that a client creates belong on the client's server. It may
// wait for the tenant directory, at most for login_wait.
func (s *Server) checkNewDatabases(c *client.Profile, databases []string) *refusal.Error {
	if d := s.Routing.Load().Directory; d != nil && !awaitDatabases(d, databases) {
		return &refusal.Error{
			Cause:  refusal.WrongServer,
			Text:   "the request was not run, because the tenant directory must be read to know where CREATE DATABASE belongs",
			Remedy: "Retry when sluice status reports no problem with the directory.",
		}
	}
	r := s.Routing.Load()
	for _, database := range databases {
		home := r.bucketIfMisplaced(c, database)
		if home != "" {
			return &refusal.Error{Cause: refusal.WrongServer, Detail: fmt.Sprintf("database %.128q is routed to bucket %s", database, home)}
		}
	}
	return nil
}

// awaitDatabases reports whether the directory is current for all the databases. They share one read and its time limit.
func awaitDatabases(d Directory, databases []string) bool {
	var waits []func() bool
	for _, database := range databases {
		wait := d.RereadForNewDatabase(database)
		if wait != nil {
			waits = append(waits, wait)
		}
	}
	for _, wait := range waits {
		if !wait() {
			return false
		}
	}
	return true
}

// bucketIfMisplaced returns the bucket where a database belongs, if that is on another server than the client.
//
// It consults the directory before the routes, because a client that provisions tenants may have a
// route of its own.
func (r *Routing) bucketIfMisplaced(c *client.Profile, database string) (bucket string) {
	who := c.Client()
	who.Database = database
	if r.Directory != nil {
		bucket = r.Directory.BucketOf(database)
	}
	b := r.Buckets[cmp.Or(bucket, r.Route(routedLogin(who)))]
	if b == nil || b.ID == who.Bucket || b.Server != "" && b.Server == r.serverOf(c, usage.Lease{}) {
		return ""
	}
	return b.ID
}
