package clientstate

import (
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// Request describes a request that has been analyzed.
type Request struct {
	Verdict  *statement.Verdict // the analysis of the part that has been received
	Type     tds.PacketType
	Analyzed bool // Verdict covers the whole request
	Complete bool // the client has sent the whole request
	Reset    bool // the request asks for a reset
	Pins     bool // the request pins in a way that Verdict does not show, as by restoring saved tables
	OnlyEnds bool // the request only ends the transaction
}

// Needs is the set of extra steps that a request requires, such as restoring @@ROWCOUNT or
// translating prepared handles. Every request gets a backend with the client's settings and
// transaction. A plain request from an unpinned client needs nothing more.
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

// Plan returns the extra steps that a request needs, except for NeedsHandles. It also sets
// NeededValues. It is called after each analysis, and after
// a wait in the queue.
func (s *State) Plan(r Request) (n Needs) {
	v, m := r.Verdict, s.machine
	if r.Type == tds.PacketTransMgr || m.Deferred() || m.Open() || v.Effects&(statement.Begins|statement.Implicit) != 0 {
		n |= NeedsTransaction
	}
	s.planValues(r)
	if s.NeededValues()|s.SessionValues() != 0 || v.LoginValues()|v.SessionColumns() != 0 {
		n |= NeedsLoginValues
	}
	const readsValues = statement.NeedsEarlier | statement.MayNeedIdentity | statement.ReadsCursorValues | statement.Identity | statement.Remembered | statement.Unseen
	if v.Effects&readsValues != 0 || !r.Complete || len(v.Unread()) > 0 || v.RunsUnknownCode() {
		n |= NeedsEarlierValues
	}
	changes := !v.Harmless() || len(v.ChangedDatabases()) > 0
	if !r.Analyzed || changes || r.Reset || s.Pinned() {
		n |= NeedsStateUpdate
	}
	return n
}

// MissedValue is called when a request is refused because it reads a lost value, such as
// @@IDENTITY. It records that the client and its application read that value.
func (s *State) MissedValue(e statement.Effects, substitutable bool) {
	s.values.NoteReads(e)
	s.shareReads(lastvalues.Reads(e, substitutable))
}

// shareReads records that the client's application reads values left by earlier requests, such as
// @@ROWCOUNT. This client is then expected to read every value that any client of the application
// has read. A record per client would not help an application that reconnects for each page.
func (s *State) shareReads(reads statement.Effects) {
	l := s.login
	s.values.Expect(reads | l.Policy.Habits.valuesReadByApp.Add(application{l.Key.User, l.Key.AppName}, reads))
}

// clientValues are the login values that identify a client.
const clientValues = statement.LoginNames | statement.LoginProcessID

// Assumed returns the login values, such as HOST_NAME(), that a request's stored code might read.
// The less is known about the code, the more values it includes.
func Assumed(d storedcode.Doubt) statement.LoginValues {
	values := d.Used | d.Columns | d.Presumed
	switch {
	case d.Unread:
		return clientValues | statement.LoginDatabase
	case d.Unsearched:
		return clientValues | values
	case d.Hidden:
		// Hidden code may use the host and application names, as audit triggers do. It will stay
		// hidden, so do not assume the process id, which would need a connection per process.
		return statement.LoginNames | values
	}
	return values
}

// AwaitsLookup reports whether a request should wait for its stored code to be read, although it
// already has a backend. The code might read a login value, such as HOST_NAME(), that is wrong on
// this backend. If the request can switch backends, the lookup may show that it need not. If it
// cannot, waiting may keep it from using the wrong value.
func (s *State) AwaitsLookup(d storedcode.Doubt) bool {
	return (s.machine.Free() || d.Unread) && s.Lacks(Assumed(d)) != 0
}
