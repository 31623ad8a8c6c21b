package prepared

import (
	"cmp"
	"unicode"

	"sluice.internal/sluice.git/analysis/statement"
)

// binding is the database and SET options to which SQL Server binds a prepared
// handle. An unknown field is zero and matches any value, so that a handle is
// refused only where the server would certainly refuse it.
type binding struct {
	database          uint16 // checksum of the database name, to save memory for each client
	ansiNulls, quoted int8   // 1: ON, -1: OFF
}

func (a binding) differs(b binding) bool {
	return a.ansiNulls*b.ansiNulls < 0 || a.quoted*b.quoted < 0 ||
		a.database != 0 && b.database != 0 && a.database != b.database
}

// checksum returns a case-insensitive hash of name, or 0 for the empty name.
func checksum(name string) (sum uint16) {
	for _, r := range name {
		sum = sum*31 + uint16(unicode.ToLower(unicode.ToUpper(r)))
	}
	return sum
}

// Bind records the database, ANSI_NULLS and QUOTED_IDENTIFIER for the session's next request. A
// handle is valid only if all three are the same as when it was prepared. The arguments are the
// session's current settings and the login's defaults.
func (h *Handles) Bind(now, login *statement.Settings) {
	h.bound = binding{ansiNulls: flag(now, login, statement.AnsiNulls), quoted: flag(now, login, statement.QuotedIdentifier)}
	if !now.Unknown().Has(statement.Database) {
		h.bound.database = checksum(cmp.Or(now.Database(), login.Database()))
	}
}

func flag(now, login *statement.Settings, o statement.Option) int8 {
	on, stated := now.Flag(o)
	if !stated && !now.Unknown().Has(o) {
		on, stated = login.Flag(o)
	}
	switch {
	case !stated:
		return 0
	case on:
		return 1
	}
	return -1
}

// statementForCall returns the statement of a call's handle. It returns nil if the handle is unknown, or
// if the call would execute it under another database or SET options than it was prepared under.
func (h *Handles) statementForCall(c *Call) *Statement {
	i, ok := h.find(c.Handle.Value)
	if !ok || c.executes() && h.held[i].bound.differs(h.bound) {
		return nil
	}
	return h.held[i].stmt
}
