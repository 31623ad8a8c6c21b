package statement

import (
	"cmp"
	"slices"
)

// KnownChanges is NetChanges without the options that end at SQL Server's default, if base lacks their login value.
// Such a value differs only if the server or the database is configured otherwise.
func (v *Verdict) KnownChanges(base Settings) Options {
	base.setFlags(trackedFlags&^base.known, false)
	base.textSize = cmp.Or(base.textSize, defaultTextSize)
	return v.varied & v.NetChanges(base)
}

// NetState returns the kinds of session state, other than settings, that the request is known to change if it
// succeeds. left has the state that the request creates and does not end. ended has the state that it ends without
// having created it. Unlike the request's pins, neither set has what the analysis only suspects.
func (v *Verdict) NetState() (left, ended ReasonSet) {
	for _, c := range summarize(v.events, 0) {
		switch {
		case !c.isKnownState():
		case c.acquisitions > 0 && !c.mayBeCleanedUp():
			left |= SetOf(c.reason)
		case c.acquisitions == 0 && c.ends > 0 && !c.transient:
			ended |= SetOf(c.reason)
		}
	}
	return left, ended
}

// isKnownState reports whether c is state that later SQL text can rely on. Other pins stand for a gap in the analysis,
// for a use of the backend's identity, or for a handle that only this request's response or variables have.
func (c *change) isKnownState() bool {
	switch c.reason {
	case TempTable, GlobalTemp, Cursor, TraceFlag:
		// Without a name, the pin is a precaution, as for a computed table name in dynamic SQL.
		return !slices.Contains([]string{"", CursorName(0), textCursorPin}, c.name)
	case AppLock, ExecuteAs, AppRole, DTC, XMLDocument, IdentityInsert, SessionContext, SessionContextReadOnly, OpenKey, SingleUser, RandSeed:
		return true
	}
	return false
}

// mayBeCleanedUp reports whether the code has a statement that ends the state, although the analysis cannot prove that
// the statement runs. A statement that precedes an unconditional creation does not count.
func (c *change) mayBeCleanedUp() bool { return c.cond && (c.mayEnd || c.ends > 0) }
