package deferred

import (
	"unicode/utf8"

	"sluice.internal/sluice.git/tds"
)

// Action is how the node handles a request that only begins or ends a transaction.
type Action uint8

// The values of Action.
const (
	Forward    Action = iota // a server handles the request
	Begin                    // the node responds that a transaction has begun
	End                      // the node responds that an empty transaction has ended
	EndAndNext               // a server ends the transaction, and the node begins the next
)

// State holds the inputs that determine the Action.
type State struct {
	Deferred bool // the client has a transaction that no server has begun
	Open     bool // a transaction is open on a server
	// Named means that the request carries the open transaction's descriptor, or no descriptor if
	// no transaction is open.
	Named bool
	// MayDefer means that deferring the BEGIN would not change its effect in this session.
	MayDefer bool
}

// The highest isolation level and the longest transaction name that SQL Server accepts.
const (
	maxIsolation = 5
	maxName      = 32
)

// Decide returns what to do with a request while t is the client's transaction. guarded means
// that the request ends a transaction only if one is open. Requests that must fail are
// forwarded, so that the client gets the server's own error.
func (t *Transaction) Decide(s State, m *tds.TransMgr, guarded bool) Action {
	begins := m.Type == tds.TMBegin || m.BeginNext
	valid := m.Isolation <= maxIsolation && utf8.RuneCountInString(optionsOf(m).name) <= maxName
	switch {
	case !s.Named, begins && (!s.MayDefer || !valid):
		return Forward
	case m.Type == tds.TMBegin:
		if s.Deferred || s.Open { // the BEGIN starts a nested transaction
			return Forward
		}
		return Begin
	case m.Type != tds.TMCommit && m.Type != tds.TMRollback:
		return Forward
	case s.Deferred:
		if m.Type == tds.TMRollback && m.Name != "" && m.Name != t.options().name {
			return Forward // the ROLLBACK names a savepoint that does not exist
		}
		return End
	case s.Open && m.BeginNext:
		return EndAndNext
	case !s.Open && m.BeginNext && guarded:
		return Begin
	}
	return Forward
}
