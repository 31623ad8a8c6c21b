package txpool

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// decidePins decides whether the client must keep its backend after a request.
func (p *Pool) decidePins(r *request, e *txstate.Event) {
	now := time.Now()
	raised := p.settings.Raised
	if raised.Has(statement.SetOption) && p.state.Settings != (statement.Settings{}) {
		p.state.Pin(statement.SetOption, raisedPin, r.judged.verdict.Digest, now)
	}
	if raised.Has(statement.Prepared) && r.prepares() {
		p.state.Pin(statement.Prepared, raisedPin, r.judged.verdict.Digest, now)
	}
	e.Pinned = p.mustKeep(r.judged.verdict.Digest, e.Unannounced, now)
}

// mustKeep adds what the server reports to the pins, and returns whether any is left. unannounced
// means that a transaction is open that the server has not announced.
func (p *Pool) mustKeep(digest string, unannounced bool, now time.Time) bool {
	s := p.session()
	p.holdForCode(unannounced || p.core.Transaction() != 0)
	// Babelfish keeps CONTEXT_INFO and the session context at a reset: a client that
	// sets them stays with the backend, which is closed when the client leaves.
	if p.login.traits.Keeps && (p.state.Settings.Context() || pinnedBy(&p.state, statement.SessionContext)) {
		p.lease.Conn.Kept = true
	}
	// An open transaction is not recoverable either, and held anyway.
	switch doubtful := p.lease.Conn.Kept || !s.recovery.Recoverable() && p.core.Transaction() == 0 && !unannounced; {
	case !doubtful:
		p.state.Release(statement.ServerState, "")
	case !p.state.Pinned():
		p.state.Pin(statement.ServerState, "", digest, now)
	}
	s.needsCleaning = s.needsCleaning || p.leavesResidueOf(p.settings.Silenced&^statement.SetOf(statement.UnseenCode))
	p.state.Silence(p.settings.Silenced)
	if !p.state.Pinned() {
		p.learned.unanswered = 0
	}
	return p.state.Pinned()
}

// leavesResidue reports whether the client's pins may stand for state that a reset is not known
// to clear. On SQL Server, that is open keys and the seed of RAND, which backend.Conn.Clean clears.
// A server whose reset is known to keep some state may keep any, and the backend must be closed.
func (p *Pool) leavesResidue() bool { return p.leavesResidueOf(^statement.ReasonSet(0)) }

func (p *Pool) leavesResidueOf(among statement.ReasonSet) bool {
	if p.login.traits.Keeps {
		among &^= statement.SetOf(statement.Transaction, statement.BulkLoad)
	} else {
		among &= statement.SetOf(statement.OpenKey, statement.RandSeed, statement.UnseenCode, statement.TooLong, statement.NotUnderstood)
	}
	return among != 0 && slices.ContainsFunc(p.state.Pins(), func(pin statement.Pin) bool { return among.Has(pin.Reason) })
}

// pinnedBy reports whether one of some reasons pins a client.
func pinnedBy(s *statement.State, reasons ...statement.Reason) bool {
	return slices.ContainsFunc(s.Pins(), func(p statement.Pin) bool { return slices.Contains(reasons, p.Reason) })
}

// raisedPin is the name of pins that only the configuration asks for.
const raisedPin = "pins.raise"

// reasonOf is the reason of a pin that prepared statements ask for.
func reasonOf(p prepared.Pin) statement.Reason {
	switch p {
	case prepared.PinNotUnderstood:
		return statement.NotUnderstood
	case prepared.PinTooLong:
		return statement.TooLong
	case prepared.PinCursor:
		return statement.Cursor
	}
	return statement.Prepared
}

// prepares reports whether the request is an RPC that prepares statements.
func (r *request) prepares() bool {
	if !r.judged.handles {
		return false
	}
	for i := range r.rpc.Len() {
		switch r.rpc.At(i).Proc {
		case tds.ProcPrepare, tds.ProcPrepExec, tds.ProcCursorPrepare, tds.ProcCursorPrepExec:
			return true
		}
	}
	return false
}
