package txpool

import (
	"unique"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// Login is a client's login, which the bucket has verified.
type Login struct {
	Login7 *tds.Login7
	Key    backend.Key
	Digest bucket.Digest
	Match  backend.Match // the rules from which Key was made
	Mapped bool          // the server gets a configured login instead of the client's
	// LogonChecked means that the server's logon triggers have accepted the client's host name.
	LogonChecked bool
	// Kept is the ID of the credentials that the bucket stores until the session ends; 0: none.
	Kept uint64
	// Recovery has the keys that seal the client's state; nil: it gets no session recovery.
	Recovery recovery.Bound
}

// backendLogin holds the credentials with which the client requests backends, and describes the
// initial state of their sessions. It is immutable after Start, and is replaced when the client
// moves to another bucket. It must not reference the session, because a catalogLogin
// keeps it after the client has gone.
type backendLogin struct {
	clientstate.Login
	pending       *Login // the login to answer; nil after Start
	governor      bucket.Ref
	digest        bucket.Digest
	storedLoginID uint64
	answer        unique.Handle[loginResponse] // interned, because many clients get the same login response
}

// loginResponse holds the parts of the server's login response that a client needs later.
type loginResponse struct {
	features  string // copy of backend.Answer.Negotiated
	checksum  uint32 // checksum of the login response fields that the client relies on
	protocol  serversession.Protocol
	shareable bool // backends that are shared across databases can serve this login
}

// recordResponse records the session properties that the server's login response reports.
func (l *backendLogin) recordResponse(a *backend.Answer, hello *tds.Login7, v tds.Version) {
	l.Traits = a.Traits
	l.Recovers = a.Recovers()
	l.Format = response.FormatOf(v, hello, a.Features)
	l.answer = unique.Make(loginResponse{features: a.Negotiated, checksum: loginChecksum(a), protocol: serversession.ProtocolOf(a), shareable: a.Shareable})
	odbc := hello.OptionFlags2&tds.LoginODBC != 0 || hello.TypeFlags&tds.LoginOLEDB != 0
	l.Base = statement.LoginDefaults(odbc).WithDatabase(a.Database).WithLanguage(a.Language)
}
