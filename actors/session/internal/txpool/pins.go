package txpool

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// mustKeep updates the pins from the server's reports, and returns whether the client is still pinned.
// unannounced means that a transaction is open that the server has not announced.
func (c *Client) mustKeep(digest string, unannounced bool, now time.Time) bool {
	s := c.session()
	c.holdForCode(unannounced || c.machine.Transaction() != 0)
	// Babelfish keeps CONTEXT_INFO and the session context at a reset: a client that
	// sets them stays with the backend, which is closed when the client leaves.
	if c.login.Traits.Keeps && (c.state.Settings.Context() || pinnedBy(&c.state, statement.SessionContext)) {
		c.lease.Conn.Kept = true
	}
	// An open transaction is not recoverable either, and held anyway.
	switch doubtful := c.lease.Conn.Kept || !s.Recovery.Recoverable() && c.machine.Transaction() == 0 && !unannounced; {
	case !doubtful:
		c.state.Release(statement.ServerState, "")
	case !c.state.Pinned():
		c.state.Pin(statement.ServerState, "", digest, now)
	}
	c.noteResidueOf(c.settings.Silenced &^ statement.SetOf(statement.UnseenCode))
	c.state.Silence(c.settings.Silenced)
	if !c.state.Pinned() {
		c.learned.unanswered = 0
	}
	return c.state.Pinned()
}

// noteResidue has the backend cleaned if the client's pins may stand for state that a reset is not
// known to clear. On SQL Server, that is open keys and the seed of RAND, which backend.Conn.Clean
// clears. A server whose reset keeps some state may keep any, so its backend is closed unless the
// reset check has passed and covers that state.
func (c *Client) noteResidue() { c.noteResidueOf(^statement.ReasonSet(0)) }

func (c *Client) noteResidueOf(among statement.ReasonSet) {
	keeps := c.login.Traits.Keeps
	if keeps {
		among &^= statement.SetOf(statement.Transaction, statement.BulkLoad)
	} else {
		among &= statement.SetOf(statement.OpenKey, statement.RandSeed, statement.UnseenCode, statement.TooLong, statement.NotUnderstood)
	}
	for _, pin := range c.state.Pins() {
		if !among.Has(pin.Reason) {
			continue
		}
		c.session().RequireCleaning()
		if keeps && statement.SetOf(statement.IdentityInsert, statement.TraceFlag, statement.XMLDocument).Has(pin.Reason) {
			c.lease.Conn.Kept = true // the reset check cannot test these
		}
	}
}

// pinnedBy reports whether one of some reasons pins a client.
func pinnedBy(s *statement.State, reasons ...statement.Reason) bool {
	return slices.ContainsFunc(s.Pins(), func(pin statement.Pin) bool { return slices.Contains(reasons, pin.Reason) })
}

// raisedPin is the name of pins that only the configuration asks for.
const raisedPin = "pins.raise"

// reasonOf maps a pin of package prepared to its reason.
func reasonOf(pin prepared.Pin) statement.Reason {
	switch pin {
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
	if !r.analysis.handles {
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
