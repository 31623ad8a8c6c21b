package clientstate

import (
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// A "raised" reason pins only because the configuration says so, as in pins.raise. A client starts with
// those of its Policy, and a reload can add more. One is statement.SessionPooling: the client is then
// "converted" to session pooling, and keeps its backend until it disconnects.

// raisedPin is the name of pins that exist only because of the pins.raise setting.
const raisedPin = "pins.raise"

// Raised returns the reasons that pin this client only because the configuration says so.
func (s *State) Raised() statement.ReasonSet { return s.raised }

// SetRaised replaces the client's raised reasons. Call it between requests.
func (s *State) SetRaised(reasons statement.ReasonSet) { s.raised = reasons }

// Silenced returns the reasons that do not pin this client.
func (s *State) Silenced() statement.ReasonSet { return s.login.Policy.Silenced &^ s.raised }

// KeepsSession reports whether the client has been converted to session pooling.
func (s *State) KeepsSession() bool { return s.raised.Has(statement.SessionPooling) }

// SessionValues returns the login values that a backend must match before the client may keep it until
// it disconnects. On any other backend, a later call of HOST_NAME() would be refused.
func (s *State) SessionValues() statement.LoginValues {
	if !s.KeepsSession() {
		return 0
	}
	return clientValues | statement.LoginDatabase
}

// pinIfConverted pins a converted client to the first backend that matches its SessionValues. Any request
// gets such a backend, unless a transaction, a pin or a value such as @@IDENTITY ties the client to another backend.
func (s *State) pinIfConverted(now time.Time) {
	if !s.KeepsSession() || s.PinnedBy(statement.SessionPooling) {
		return
	}
	if s.Lacks(clientValues) == 0 && (!s.server.Neutral() || s.login.Key.Database == "") {
		s.session.Pin(statement.SessionPooling, "", "", now)
	}
}
