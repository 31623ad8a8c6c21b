package bucket

import (
	"strings"

	"sluice.internal/sluice.git/backend"
)

// A connection to backend.NeutralDatabase helps only a login that uses several databases. For any other
// login it would be a second connection, next to the one that verified the password.

// chooseLoginDatabase makes r log in to its own database, unless its login has used several databases.
func (s *state) chooseLoginDatabase(r *Request) {
	if r.LoginDatabase == "" {
		return
	}
	s.logins.RecordDatabase(r.Key.User, r.LoginDatabase)
	if !s.logins.UsesSeveralDatabases(r.Key.User) {
		r.useOwnDatabase()
	}
}

// recordDatabase records the database of a new connection, if a connection to backend.NeutralDatabase
// could replace it.
func (s *state) recordDatabase(c *backend.Conn) {
	if c.Key.Transaction && (c.Answer != nil && c.Answer.Shareable || strings.EqualFold(c.Key.Database, backend.NeutralDatabase)) {
		s.logins.RecordDatabase(c.Key.User, c.Key.Database)
	}
}

// cachedSharingResult returns a cached login response whose Shareable field applies to r's login. That saves
// the two round trips that test whether the login can share connections across databases, for a connected
// client or a password check. The result is nil if the test must run. The password must be the same, because
// another one may belong to a contained user. r may be nil.
func (s *state) cachedSharingResult(r *Request) *backend.Answer {
	if r == nil || !r.Trusted && r.check == nil || s.logins.UsesSeveralDatabases(r.Key.User) {
		return nil
	}
	id := r.loginID()
	id.Key.Database = r.Key.Database
	if !s.logins.Proven(id, s.now) {
		return nil
	}
	return s.logins.Answer(id.Key)
}
