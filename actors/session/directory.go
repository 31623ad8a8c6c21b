package session

import (
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/tds"
)

// Directory is the tenant directory. A Routing holds a snapshot of it.
type Directory interface {
	// Reread returns nil if the login can be routed now. Otherwise the caller must
	// call the returned function, which waits a bounded time for a newer Routing.
	Reread(*tds.Login7) (wait func())
	// Accepted notes that a login has succeeded.
	Accepted(*tds.Login7)
	// BucketOf returns the bucket to which the directory sends a database, or "".
	BucketOf(database string) string
}

// awaitDirectory delays a login, at most once, if it may belong to a new tenant. The login is routed
// afterwards.
func (s *Session) awaitDirectory(r *Routing, m *loginReceived) bool {
	if r.Directory == nil || m.waitedForDirectory {
		return false
	}
	wait := r.Directory.Reread(m.login)
	if wait == nil {
		return false
	}
	m.waitedForDirectory = true
	s.conn.Go(func() {
		wait()
		s.tell(loginResumed{login: m}, nil)
	})
	return true
}

func (s *Session) noteAccepted() {
	if d := s.srv.Routing.Load().Directory; d != nil {
		d.Accepted(routedLogin(s.conn.Client()))
	}
}

// bucketIfMisplaced returns the bucket of a database that a client creates, if that bucket has a different
// server from the client's. The directory takes precedence, because a route may have chosen the
// server for the client that provisions tenants.
func (s *Server) bucketIfMisplaced(c *client.Profile, database string) (bucket string) {
	who := c.Client()
	who.Database = database
	if d := s.Routing.Load().Directory; d != nil {
		if wait := d.Reread(&tds.Login7{Database: database}); wait != nil {
			wait()
		}
	}
	r := s.Routing.Load()
	if r.Directory != nil {
		bucket = r.Directory.BucketOf(database)
	}
	if bucket == "" {
		bucket = r.Route(routedLogin(who))
	}
	b := r.Buckets[bucket]
	if b == nil || b.ID == who.Bucket || b.Server != "" && b.Server == c.Bucket().Server.Value() {
		return ""
	}
	return b.ID
}
