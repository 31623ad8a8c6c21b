package clientstate

import (
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/storedcode"
	"sluice.internal/sluice.git/tds"
)

// Request describes a request that has been analyzed.
type Request struct {
	Verdict  *statement.Verdict // the analysis of the part that has been received
	Type     tds.PacketType
	Analyzed bool // Verdict covers the whole request
	Complete bool // the client has sent the whole request
	Reset    bool // the request asks for a reset
}

// Needs is the set of optional mechanisms that a request requires, beyond a backend with the client's
// settings and transaction. A plain request from a client without pins needs none.
type Needs uint8

// The bits of Needs.
const (
	NeedsLoginValues   Needs = 1 << iota // the backend must match the client's login values, such as its host name
	NeedsEarlierValues                   // identity values, @@ROWCOUNT or @@ERROR may have to be restored
	NeedsHandles                         // the request uses prepared statement handles
	NeedsStateUpdate                     // the client's settings or pins may change
	NeedsTransaction                     // the request runs in a transaction, or may begin one
)

// Any reports whether any of the given mechanisms is needed.
func (n Needs) Any(of Needs) bool { return n&of != 0 }

// Plan returns what a request needs, apart from prepared statements. It is called after each analysis,
// and after a wait in the queue.
func (s *State) Plan(r Request) (n Needs) {
	v, m := r.Verdict, s.machine
	if r.Type == tds.PacketTransMgr || m.Deferred() || m.Open() || v.Effects&(statement.Begins|statement.Implicit) != 0 {
		n |= NeedsTransaction
	}
	// A transaction or pin prevents a later change of backends. Such a client therefore needs every
	// login value that any stored code in its database uses.
	used := v.LoginValues() | s.login.Policy.valueUsers.Of(&s.login.Key)
	awaitsLookup := len(v.Unread()) > 0 && m.Stage() != txstate.Preparing // the lookup may show that the code does not pin
	if n.Any(NeedsTransaction) || v.Pins() && !awaitsLookup {
		used |= s.calls.code.Names().LoginValues()
	}
	s.ownValues |= s.login.Own.Detected(used)
	if s.ownValues != 0 || v.LoginValues() != 0 {
		n |= NeedsLoginValues
	}
	const readsValues = statement.NeedsEarlier | statement.MayNeedIdentity | statement.Identity | statement.Unseen
	if v.Effects&readsValues != 0 || !r.Complete || v.RunsUnknownCode() {
		n |= NeedsEarlierValues
	}
	if !r.Analyzed || !v.Harmless() || len(v.ChangedDatabases()) > 0 || r.Reset || s.Pinned() {
		n |= NeedsStateUpdate
	}
	return n
}

// Admits decides whether a client without a backend may start a request now, or must wait. If unread is
// set, the request runs unanalyzed code; otherwise its transaction may run such code later.
//
// Requests with unanalyzed code may use three quarters of the pool, leaving the rest for lookups. One
// database gets at most half of that share. Queued lookups reduce the share, because they need the
// connections and would prolong each unread-code pin. A transaction waits only if its database's
// clients with unanalyzed code already use more than half of the pool.
func Admits(unread bool, p storedcode.Pressure) bool {
	if unread {
		return p.Holds+p.Database+p.Backlog < max(p.Pool-max(p.Pool/4, 1), 1)
	}
	return p.Database <= p.Pool/2
}

// OwnValues returns the login values in which the client's backends must match it.
func (s *State) OwnValues() statement.LoginValues { return s.ownValues }

// Lacks returns the subset of the given login values that differ between the client and its backend.
func (s *State) Lacks(used statement.LoginValues) statement.LoginValues {
	if s.server == nil {
		return 0
	}
	return s.login.Own.Lacking(used, &s.login.Key, s.server.Key())
}

// UsedLoginValues records that the client has run or sent code that uses these values. If its backend did not
// match one of them, all clients with the same pool key get backends that match that value from now on.
func (s *State) UsedLoginValues(used statement.LoginValues) {
	l := s.login
	s.ownValues |= l.Own.Detected(used)
	for _, warning := range l.Policy.valueUsers.Add(&l.Key, s.Lacks(used)) {
		l.Policy.Warn(warning, &l.Key)
	}
}

// MissedValue records the effects of a request that was refused because it reads a lost value.
func (s *State) MissedValue(e statement.Effects) {
	s.values.Missed(e)
	s.shareReads(e)
}

// shareReads records which values of earlier requests, such as @@ROWCOUNT, the application reads, and
// applies that record to this client. The record is shared, because an application that reconnects for
// each page would otherwise never be known to read them.
func (s *State) shareReads(e statement.Effects) {
	l, reads := s.login, e&statement.NeedsEarlier
	s.values.Expect(reads | l.Policy.valuesReadByApp.Add(application{l.Key.User, l.Key.AppName}, reads))
}

// clientValues are the login values that identify a client.
const clientValues = statement.LoginNames | statement.LoginProcessID

// Assumed returns the login values that a request is assumed to use because its stored code is not
// fully analyzed.
func Assumed(d storedcode.Doubt) statement.LoginValues {
	switch {
	case d.Unread:
		return clientValues | statement.LoginDatabase
	case d.Unsearched:
		return clientValues
	case d.Hidden:
		// Unreadable code may use the host and application names, as audit triggers do. It will stay
		// unreadable, so do not assume the process id, which would need a connection per process.
		return statement.LoginNames | d.Used
	}
	return d.Used
}

// AwaitsLookup reports whether a request that has a backend should wait for its stored code to be read.
// Waiting may avoid a move to another backend, or a wrong login value if the request cannot move.
func (s *State) AwaitsLookup(d storedcode.Doubt) bool {
	return (s.machine.Free() || d.Unread) && s.Lacks(Assumed(d)) != 0
}
