package session

import (
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/usage"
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

// TimedDirectory is a Directory that reports whether a wait has timed out.
type TimedDirectory interface {
	Directory
	// TimedReread is like Reread. If wait returns false, the login is refused with a retryable error, because the
	// current Routing might send a new tenant to the wrong server.
	TimedReread(*tds.Login7) (wait func() (mayRoute bool))
}

// timedReread is TimedReread for any Directory.
func timedReread(d Directory, l *tds.Login7) func() (mayRoute bool) {
	if timed, ok := d.(TimedDirectory); ok {
		return timed.TimedReread(l)
	}
	wait := d.Reread(l)
	if wait == nil {
		return nil
	}
	return func() bool {
		wait()
		return true
	}
}

// awaitDirectory reports whether a login must wait for the tenant directory to be read again,
// because its tenant may be new. If so, a goroutine waits and then sends the login back to the
// actor to be routed or refused. A login waits at most once.
func (s *Session) awaitDirectory(r *Routing, m *loginReceived) bool {
	if r.Directory == nil || m.waitedForDirectory {
		return false
	}
	wait := timedReread(r.Directory, m.login)
	if wait == nil {
		return false
	}
	m.waitedForDirectory = true
	s.conn.Go(func() {
		resumed := loginResumed{login: m}
		if !wait() {
			resumed.err = &refusal.Error{
				Cause: refusal.NodeUnavailable, Node: s.srv.Node,
				Text:   "the tenant directory is too slow",
				Detail: "the login may belong to a new tenant, and the directory was not read within login_wait",
				Remedy: "Retry later. Make the directory's source faster, or raise proxy.login_wait.",
			}
		}
		s.tell(resumed, nil)
	})
	return true
}

func (s *Session) noteAccepted() {
	r := s.srv.Routing.Load()
	if r.Directory != nil {
		r.Directory.Accepted(routedLogin(s.conn.Client()))
	}
	if r.Accepted != nil {
		r.Accepted(s.conn.Client())
	}
}

// maxPlacementWait is how long a warning about a misplaced database may delay CREATE DATABASE.
const maxPlacementWait = 3 * time.Second

// bucketIfMisplaced checks whether a client is creating a database on the wrong server. If so, it
// returns the bucket where the database belongs, and otherwise "". It may wait for the tenant
// directory to be read again.
//
// It consults the directory before the routes, because a client that provisions tenants may have a
// route of its own.
func (s *Server) bucketIfMisplaced(c *client.Profile, database string) (bucket string) {
	who := c.Client()
	who.Database = database
	if d := s.Routing.Load().Directory; d != nil {
		if wait := d.Reread(&tds.Login7{Database: database}); wait != nil {
			done := make(chan struct{})
			go func() {
				defer close(done)
				wait()
			}()
			select {
			case <-done:
			case <-time.After(maxPlacementWait):
			}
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
	if b == nil || b.ID == who.Bucket || b.Server != "" && b.Server == r.serverOf(c, usage.Lease{}) {
		return ""
	}
	return b.ID
}
