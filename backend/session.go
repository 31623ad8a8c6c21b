package backend

import (
	"strings"
	"sync/atomic"
	"time"
)

// Session is the known state of the server session behind a shared connection.
// The zero value is the login state.
type Session struct {
	// State describes the server session. The clients that share the connection
	// maintain it. It is nil at first.
	State SessionState
	// Print is the fingerprint of the session's settings. The bucket prefers a
	// connection whose Print matches the client's. It is 0 for the login state.
	Print uint64
	// database is the current database: nil or "" for the login's, or
	// AnyDatabase if it is unknown. It is atomic because the bucket reads it
	// while the connection is leased.
	database atomic.Pointer[string]
	// Owner is the client session that used the connection last, or CatalogOwner. It is 0 if
	// the connection is unused since it was cleaned.
	Owner uint64
	// Unread means that the response to a short batch is outstanding. The next user of the
	// connection must read it first.
	Unread bool
	// Transaction is the descriptor of a transaction that was left open on purpose, or 0.
	Transaction uint64
	// RoundTrip is the shortest time that a request has taken; 0 if none was measured.
	RoundTrip time.Duration
}

// CatalogOwner is the Session.Owner after catalog queries. The next client resets the session, as it
// would after another client.
const CatalogOwner = ^uint64(0)

// HasClientState reports whether a client has used the session since its last reset.
func (s *Session) HasClientState() bool { return s.Owner != 0 && s.Owner != CatalogOwner }

// Measured records how long a request has taken.
func (s *Session) Measured(d time.Duration) {
	if s.RoundTrip == 0 || d < s.RoundTrip {
		s.RoundTrip = d
	}
}

// AnyDatabase means that a session's current database is unknown.
const AnyDatabase = "*"

// SetDatabase records the session's current database, or "" for its login's.
func (s *Session) SetDatabase(name string) {
	if was := s.database.Load(); was == nil && name == "" || was != nil && *was == name {
		return
	}
	now := name // a copy: taking the parameter's address would allocate even on an early return
	s.database.Store(&now)
}

func (s *Session) currentDatabase() string {
	if name := s.database.Load(); name != nil {
		return *name
	}
	return ""
}

// MayBeIn reports whether the connection's session may be in a database. Case
// is ignored.
func (c *Conn) MayBeIn(database string) bool {
	switch in := c.Session.currentDatabase(); {
	case in == AnyDatabase:
		return true
	case in != "":
		return strings.EqualFold(in, database)
	case c.Answer != nil && c.Answer.Database != "":
		return strings.EqualFold(c.Answer.Database, database)
	}
	return c.Key.Database == "" || strings.EqualFold(c.Key.Database, database)
}

// SessionState is notified of resets that happen while the connection is not
// leased.
type SessionState interface {
	// Resetting is called before a reset is sent: from then on the server's
	// prepared statements are gone, whether it acknowledges the reset or not.
	Resetting()
	// Cleaned is called when the session is back in its login state.
	Cleaned()
}

func (s *Session) notifyResetting() {
	if s.State != nil {
		s.State.Resetting()
	}
}

func (s *Session) markCleaned() {
	if s.State != nil {
		s.State.Cleaned()
	}
	s.Print = 0
	s.Owner = 0
	s.Transaction = 0
	s.SetDatabase("")
}
