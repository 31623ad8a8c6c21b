package txpool

import (
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// Login is a client's login, which the bucket has verified.
type Login struct {
	Login7 *tds.Login7
	Key    backend.Key
	Digest bucket.Digest
	Match  backend.Match // by which Key was made
	// Kept identifies the credentials that the bucket keeps until the session ends; 0: none.
	Kept uint64
	// Recovery has the keys that seal the client's state; nil: it gets no session recovery.
	Recovery recovery.Bound
}

// backendLogin is what backends are requested by, and what their new sessions are like. After
// Start it is only replaced, when the client follows its database to another bucket.
type backendLogin struct {
	governor  bucket.Ref
	key       backend.Key
	digest    bucket.Digest
	kept      uint64
	told      uint32 // see promises
	own       ownValues
	format    response.Format
	traits    backend.Traits     // of its server
	recovers  bool               // the server reports state that a new login would not have
	shareable bool               // neutral backends can serve it
	base      statement.Settings // of a new session, where known
}

// learn records what the server's answer to the login says about its sessions.
func (l *backendLogin) learn(a *backend.Answer, hello *tds.Login7, v tds.Version) {
	l.traits, l.recovers, l.format = a.Traits, a.Recovers(), response.FormatOf(v, hello, a.Features)
	l.told = promises(a)
	l.shareable = a.Shareable
	odbc := hello.OptionFlags2&tds.LoginODBC != 0 || hello.TypeFlags&tds.LoginOLEDB != 0
	l.base = statement.LoginDefaults(odbc).WithDatabase(a.Database).WithLanguage(a.Language)
}

// stays reports whether a reset may leave a session with these settings in
// another database than the login's: Babelfish does not change it.
func (l *backendLogin) stays(s *statement.Settings) bool {
	return l.traits.Keeps && (s.Database() != "" || s.Unknown().Has(statement.Database))
}

// afterReset is what RESETCONNECTION makes of a backend's settings.
func (l *backendLogin) afterReset(s *backendSession) statement.Settings {
	left := s.settings.LeftByReset()
	switch {
	case l.stays(&s.settings):
		return left.Forget(1 << statement.Database)
	case s.neutral:
		return left.WithDatabase(backend.NeutralDatabase)
	}
	return left
}
