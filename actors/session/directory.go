package session

import (
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Directory is the tenant directory. A Routing holds a snapshot of it.
type Directory interface {
	// Reread returns nil if the login can be routed now. Otherwise the caller must call the returned function, which
	// waits a bounded time for a newer Routing. If that returns false, the login is refused with a retryable error,
	// because the current Routing might send a new tenant to the wrong server.
	Reread(*tds.Login7) (wait func() (mayRoute bool))
	// RereadForNewDatabase is like Reread, for a database that a client creates. The caller need not call the function.
	RereadForNewDatabase(database string) (wait func() (isCurrent bool))
	// Unreadable reports whether the last read has failed.
	Unreadable() bool
	// Accepted notes that a login has succeeded.
	Accepted(*tds.Login7)
	// BucketOf returns the bucket to which the directory sends a database, or "".
	BucketOf(database string) string
}

// awaitDirectory reports whether a login must wait for the tenant directory to be read again,
// because its tenant may be new. If so, a goroutine waits and then sends the login back to the
// actor to be routed or refused. A login waits at most once.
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
		resumed := loginResumed{login: m}
		if !wait() {
			resumed.err = unknownTenantError(r.Directory).At(s.srv.Node, "")
		}
		s.tell(resumed, nil)
	})
	return true
}

// unknownTenantError is the error for a login whose name is still unknown after its wait for the directory.
func unknownTenantError(d Directory) *refusal.Error {
	if d.Unreadable() {
		return &refusal.Error{
			Cause:  refusal.NodeUnavailable,
			Text:   "the tenant directory cannot be read",
			Detail: "the login may belong to a new tenant, whose server is unknown",
			Remedy: "Retry later. sluice status shows what to correct in the directory's source.",
		}
	}
	return &refusal.Error{
		Cause:  refusal.NodeUnavailable,
		Text:   "the tenant directory is too slow",
		Detail: "the login may belong to a new tenant, and the directory was not read within login_wait",
		Remedy: "Retry later. Make the directory's source faster, or raise proxy.login_wait.",
	}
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
