// Package clientstate tracks the state that a client has left in its server session, and decides whether
// the client must keep its backend for it. It has no sockets, goroutines or timers, but it is not pure: it
// sends probe queries, reports DDL to the cache of stored code, and updates the server session. Transaction
// pooling performs its decisions, and observe mode counts them.
//
//	Plan    before a request    what it needs from its backend (plan.go)
//	Apply   after the response  what to ask the server, and whether to keep the backend (conclusion.go)
//	Idle    while idle          the input from which package idlepolicy chooses the next step (idle.go)
//
// State is never dropped on a guess. A client that has run unanalyzed stored code keeps its backend
// until the code is read (calls.go), so the pool can be protected only before a request runs
// (package coderisk). The node's own queries go through a query.Prober that the caller provides.
package clientstate

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/serverstate"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// State is the session state of one client. It belongs to one goroutine at a time.
type State struct {
	login   *Login
	machine *txstate.Machine       // this package never modifies it
	server  *serversession.Session // nil without a backend

	idleSince time.Duration // the connection's age at the end of the last request
	// identityHoldEnd is the connection's age at which the identity hold ends. A negative value is
	// a hold that has not started yet: -time.Second means that it will last one second.
	identityHoldEnd time.Duration

	session     statement.State
	values      lastvalues.Client
	calls       calls
	readPauses  idlepolicy.ReadPauses
	announces   announcements
	doubt       doubt
	revision    pinRevision
	inferred    serverstate.Inferred
	own         ownValues
	obstacle    readonly.Obstacle   // why the open transaction must keep its backend until it ends
	parseFailed bool                // a response could not be parsed
	reclaimed   bool                // the backend was released, possibly with session state
	raised      statement.ReasonSet // reasons that pin only because the configuration says so; see raised.go
}

// New returns the state of a client that has just logged in.
func New(login *Login, machine *txstate.Machine, code Code) State {
	return State{login: login, machine: machine, calls: calls{code: code}, values: lastvalues.New(), raised: login.Policy.Raised}
}

// Adopt sets the client's initial state, from session recovery or from its main MARS stream.
func (s *State) Adopt(session statement.State) { s.session = session }

// Moved records that the client has moved to another bucket. It has no backend.
func (s *State) Moved(login *Login) { s.login = login }

// Code returns the view of stored code that was passed to New.
func (s *State) Code() Code { return s.calls.code }

// Settings returns the client's settings. The caller must not change them.
func (s *State) Settings() *statement.Settings { return &s.session.Settings }

// Pins returns the pins, which are valid until the next event.
func (s *State) Pins() []statement.Pin { return s.session.Pins() }

// Pinned reports whether the client has a pin.
func (s *State) Pinned() bool { return s.session.Pinned() }

// PinnedBy reports whether any of the given reasons pins the client.
func (s *State) PinnedBy(reasons ...statement.Reason) bool {
	return slices.ContainsFunc(s.Pins(), func(pin statement.Pin) bool { return slices.Contains(reasons, pin.Reason) })
}

// PinnedBeyondTransaction reports whether the client has a pin other than that of an unannounced transaction.
func (s *State) PinnedBeyondTransaction() bool {
	return slices.ContainsFunc(s.Pins(), func(pin statement.Pin) bool { return pin.Reason != statement.Transaction })
}

// Impersonating reports whether the session runs as another user.
func (s *State) Impersonating() bool { return s.session.Impersonating() }

// OutOfStep reports whether a response could not be parsed, so that nothing about the session is certain.
func (s *State) OutOfStep() bool { return s.parseFailed }

// Values returns the values of earlier requests, such as @@IDENTITY. The caller may update them through
// their methods.
func (s *State) Values() *lastvalues.Client { return &s.values }

// Stateless reports whether the client has no session state other than its settings.
func (s *State) Stateless() bool {
	m := s.machine
	inTransaction := m.Open() || m.Deferred()
	pinned := m.Pinned() || s.Pinned()
	return !inTransaction && !pinned && !s.parseFailed && s.SavedTables() == nil
}

// Attach makes the client the owner of a server session, for a request that needs the settings in want.
func (s *State) Attach(server *serversession.Session, id uint64, resets uint32, want *statement.Settings) {
	s.server = server
	server.ReadBackPause = serversession.ReadBackPause{}
	server.Open = serversession.Transaction{}
	s.values.Acquired()
	server.Claim(serversession.Owner{ID: id, User: resets, Database: s.login.Key.Database, Login: &s.login.Login, Values: &s.values}, want)
	s.OwnTables().resetIfStale(&server.Tables)
}

// Detach records that the client releases its backend. If abandoned is true, the client leaves
// session state behind, and Detach marks the backend for any cleaning that this requires. The
// result is false if a reset could not remove that state.
func (s *State) Detach(abandoned bool) (reusable bool) {
	if abandoned {
		s.closeIfSPIDStored()
		s.requireCleanupFor(anyReason)
	}
	s.ForgetTransaction()
	s.server = nil
	return !abandoned || !s.parseFailed && !s.session.Lasting()
}

// AdoptOptions sets options to the values that a request with verdict v would certainly have given them. The caller must
// set them on any backend that the client holds.
func (s *State) AdoptOptions(o statement.Options, v *statement.Verdict, now time.Time) {
	if o &= v.Changes() &^ v.Settings.Unknown(); o == 0 {
		return
	}
	after := s.session.Settings.Adopt(v.Settings, o)
	s.inferred.Changed(&s.session.Settings, &after)
	s.session.Settle(after.Relative(s.login.Base), now)
}

// ForgetDatabaseDefaults returns those options to their login values that the client has never set, and whose values may
// be the defaults of its database. It reports which options it has changed.
func (s *State) ForgetDatabaseDefaults() statement.Options {
	settings := &s.session.Settings
	o := s.inferred.TakeDatabaseDefaults() &^ settings.Unknown()
	*settings = settings.Adopt(statement.Settings{}, o)
	return o
}

// SetIsolation records the isolation level that the client's BEGIN asks for; 0 means unchanged. The
// level stays in force after the transaction, even an empty one that never reaches a server. So if
// the client holds a backend, SetIsolation notes that the level must still be set there.
func (s *State) SetIsolation(level byte, now time.Time) {
	if level == 0 {
		return
	}
	s.session.Settle(s.session.Settings.WithIsolation(level), now)
	if s.server != nil {
		s.server.OweLevel(level)
	}
}

// RolledBack records that the transaction was rolled back although no request has run.
func (s *State) RolledBack(now time.Time) {
	s.session.TransactionDone(true, false)
	s.calls.transactionEnded(true, false)
	c := Conclusion{state: s, Now: now}
	c.checkReports()
}

// LoadAbandoned removes the bulk load pin when the client sends an attention instead of the rows.
// If no pin or transaction remains, it marks the backend for cleaning. The server may report
// session state after the attention. That report does not pin, because an attention creates no
// state.
func (s *State) LoadAbandoned(now time.Time) {
	s.session.Release(statement.BulkLoad, "")
	s.DoubtTransaction()
	if !s.updatePins("", s.machine.Open(), now) && !s.machine.Open() {
		s.server.RequireCleaning()
	}
}

// OutlivesReset reports whether there may be state that a reset does not end.
func (s *State) OutlivesReset() bool {
	left := s.session.Settings.AfterReset()
	return s.parseFailed || left.Unfollowed() != 0 || s.PinnedBy(statement.ExecuteAs, statement.AppRole, statement.DTC, statement.SessionPooling)
}

// Reset applies a reset that the client has asked for. keepsTransaction means that the server has
// received the reset, and was asked to leave the transaction open.
func (s *State) Reset(keepsTransaction bool, now time.Time) {
	// Servers do not announce every transaction, for example to TDS 7.1 clients.
	unannounced := keepsTransaction && s.machine.Transaction() == 0 && s.Pinned()
	if s.server != nil {
		s.requireCleanupFor(anyReason)
	}
	s.session.Settings = s.login.Policy.AfterReset(s.session.Settings)
	s.session.Reset()
	s.calls.forget()
	s.DiscardTables()
	switch {
	case unannounced && s.machine.Unannounced():
		s.session.Pin(statement.Transaction, "", "", now)
	case unannounced:
		s.session.Pin(statement.OutOfStep, unannouncedTransactionPin, "", now)
	}
}

// updatePins pins the client if the server reports unrecoverable state that no other pin explains,
// or if the backend must be closed after this client. It then removes the pins that Policy.Silenced
// lists. It reports whether a pin remains.
func (s *State) updatePins(digest string, open bool, now time.Time) bool {
	// Babelfish keeps CONTEXT_INFO and the session context at a reset: a client that
	// sets them stays with the backend, which is closed when the client leaves.
	if s.login.Traits.Keeps && (s.session.Settings.Context() || s.PinnedBy(statement.SessionContext)) {
		s.server.RequireClosing()
	}
	// The server also reports an open transaction as unrecoverable. That needs no pin, because the
	// transaction keeps the backend anyway. It reports the originals of saved tables too.
	switch doubtful := s.server.NeedsClosing() || !s.server.Recovery.Recoverable() && !open && s.server.Tables.Copy == 0; {
	case !doubtful:
		s.session.Release(statement.ServerState, "")
	case !s.Pinned():
		s.session.Pin(statement.ServerState, "", digest, now)
	}
	silenced := s.Silenced()
	s.requireCleanupFor(silenced &^ statement.SetOf(statement.UnseenCode))
	s.keepForSilencedPins(open)
	s.session.Silence(silenced)
	if !s.Pinned() {
		s.server.ReadBackPause = serversession.ReadBackPause{}
	}
	if !s.PinnedBy(statement.UnseenCode) {
		s.calls.forget()
	}
	return s.Pinned()
}

const anyReason = ^statement.ReasonSet(0)

// requireCleanupFor marks the backend for cleaning if the client may have state that survives a
// reset. It considers only pins with the given reasons.
//
// On SQL Server, only open keys and the seed of RAND survive, and backend.Conn.Clean clears both.
// On a server with an incomplete reset, such as Babelfish, any state may survive. There the backend
// is closed, unless the reset check has shown that a reset clears this kind of state.
func (s *State) requireCleanupFor(among statement.ReasonSet) {
	keeps := s.login.Traits.Keeps
	if keeps {
		among &^= statement.SetOf(statement.Transaction, statement.BulkLoad)
	} else {
		among &= statement.SetOf(statement.OpenKey, statement.RandSeed, statement.UnseenCode, statement.TooLong, statement.NotUnderstood)
	}
	for _, pin := range s.Pins() {
		if !among.Has(pin.Reason) {
			continue
		}
		s.server.RequireCleaning()
		if pin.OfTemporaryKey() || keeps && statement.SetOf(statement.IdentityInsert, statement.TraceFlag, statement.XMLDocument).Has(pin.Reason) {
			s.server.RequireClosing() // the reset check cannot test these kinds of state
		}
	}
}
