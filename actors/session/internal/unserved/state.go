package unserved

import (
	"slices"

	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
)

// A rollback does not make up for session state. If a skipped request would have left some, later requests could store
// wrong data, such as dates in another format. Only known state counts: a mark for every doubt would refuse the writes of
// many programs that have lost nothing.

// Session is the client's session state before a skipped request.
type Session struct {
	Base     statement.Settings // the settings of a new login
	Pins     []statement.Pin
	Silenced statement.ReasonSet // state that the client loses anyway
	Exempt   statement.Options   // options whose change is not lost, or does no harm
}

// droppable is state whose skipped DROP or DEALLOCATE does not change what later statements store.
var droppable = statement.SetOf(statement.TempTable, statement.GlobalTemp, statement.Cursor)

// scratch is state whose creation counts as a read.
var scratch = droppable | statement.SetOf(statement.AppLock)

// ChangedBy reports whether a request with verdict v is known to leave the session in another state.
func (s *Session) ChangedBy(v *statement.Verdict) bool {
	if v.Effects&statement.Resets != 0 || s.lostOptions(*v) != 0 {
		return true
	}
	left, ended := v.NetState()
	ended &^= droppable
	return left&^s.Silenced&^scratch != 0 || slices.ContainsFunc(s.Pins, func(p statement.Pin) bool { return ended.Has(p.Reason) })
}

// lostOptions returns the options that end with other values.
func (s *Session) lostOptions(v statement.Verdict) statement.Options {
	if name := officialLanguage(v.Settings.Language()); name != "" { // an alias may name the current language
		v.Settings = v.Settings.WithLanguage(name)
	}
	return v.KnownChanges(s.Base) &^ s.Exempt
}

// ChangedByPrepared is ChangedBy for the statements that an RPC prepares; see Action.PreparesWrite. analyze returns the verdict
// of a text that runs in its own scope.
func (s *Session) ChangedByPrepared(rpc *prepared.Request, analyze func(utf16 []byte) *statement.Verdict) bool {
	for i := range rpc.Len() {
		call := rpc.At(i)
		if prepares(call.Proc) && call.HasText() && s.ChangedBy(analyze(call.Stmt.UTF16)) {
			return true
		}
	}
	return false
}
