package statement

import (
	"cmp"
	"slices"
	"strings"
)

// KnownChanges is NetChanges without the options that end at SQL Server's default, if base lacks their login value.
// Such a value differs only if the server or the database is configured otherwise. An option that the request makes
// unknown is judged by its last assignments; see assignments.go. Keys that pin are left to NetState.
func (v *Verdict) KnownChanges(base Settings) Options {
	if !base.known.Has(ConcatNullYieldsNull) { // an ODBC or OLE DB login turns it on with the ANSI options
		base.setFlag(ConcatNullYieldsNull, base.on.Has(AnsiNulls))
	}
	base.setFlags(trackedFlags&^base.known, false)
	base.textSize = cmp.Or(base.textSize, defaultTextSize)
	after := v.Settings
	for i := range v.assignments {
		if a := &v.assignments[i]; a.option == SessionKeys {
			literal, readOnly := v.initial.keyValue(a.key)
			after.setKey(a.key, literal, readOnly)
		}
	}
	changed := v.varied & v.changesTo(after, base)
	(changed & after.unknown).Each(func(o Option) {
		if v.keeps(target{option: o}, func(a *assignment) bool {
			return !a.value.unknown.Has(o) && !v.changesTo(after.Adopt(a.value, 1<<o), base).Has(o)
		}) {
			changed &^= 1 << o
		}
	})
	return changed
}

// changesTo returns the options in which after differs from the settings before the request.
func (v *Verdict) changesTo(after, base Settings) Options {
	before := v.initial
	before.contextInfo, after.contextInfo = significantDigits(before.contextInfo), significantDigits(after.contextInfo)
	return netChanges(before, after, base)
}

// significantDigits returns a CONTEXT_INFO literal without the zeros with which a server pads it. A cleared value
// thus equals one that was never set.
func significantDigits(literal string) string {
	digits := strings.TrimPrefix(literal, "0x")
	if len(digits)%2 != 0 {
		digits = "0" + digits
	}
	return strings.TrimRight(digits, "0")
}

// keeps reports whether t has assignments, and each of them restores its value or satisfies same.
func (v *Verdict) keeps(t target, same func(*assignment) bool) bool {
	all := v.assignmentsOf(t)
	return all != nil && !slices.ContainsFunc(all, func(a assignment) bool { return !a.restores && !same(&a) })
}

// keepsKey reports whether c is the pin of a session context key that ends with its tracked value.
func (v *Verdict) keepsKey(c *change) bool {
	return (c.reason == SessionContext || c.reason == SessionContextReadOnly) && v.keeps(target{SessionKeys, c.name}, func(a *assignment) bool {
		after := v.initial
		return a.literal != "" && after.setKey(a.key, a.literal, a.readOnly) && after == v.initial
	})
}

// namedObjects is state whose absence makes later statements fail, instead of changing what they store. Its optional
// creation therefore does not count, although an optional SET does.
var namedObjects = SetOf(TempTable, GlobalTemp, Cursor)

// NetState returns the kinds of session state, other than settings, that the request is known to change if it
// succeeds. left has the state that the request creates and does not end. ended has the state that it ends without
// having created it. Unlike the request's pins, neither set has what the analysis only suspects.
func (v *Verdict) NetState() (left, ended ReasonSet) {
	for _, c := range summarize(ignoringCase(v.events), 0) {
		switch {
		case !c.isKnownState(), c.optional:
		case v.keepsKey(&c): // this still replaces a value that pins the client, because such a value is not tracked
			ended |= SetOf(c.reason)
		case c.acquisitions > 0 && !c.mayBeCleanedUp():
			left |= SetOf(c.reason)
		case c.acquisitions == 0 && c.ends > 0 && !c.transient:
			ended |= SetOf(c.reason)
		}
	}
	return left, ended
}

// ignoringCase returns a copy of events in which the names of namedObjects match in any case. A DROP TABLE IF EXISTS with
// another case keeps the table only under a case-sensitive collation, so the table is not known to remain.
func ignoringCase(events []event) []event {
	events = slices.Clone(events)
	for i := range events {
		events[i].exact = events[i].exact && !namedObjects.Has(events[i].reason)
	}
	return events
}

// isKnownState reports whether c is state that later SQL text can rely on. Other pins stand for a gap in the analysis,
// for a use of the backend's identity, or for a handle that only this request's response or variables have.
func (c *change) isKnownState() bool {
	switch c.reason {
	case TempTable, GlobalTemp, Cursor, TraceFlag:
		// Without a name, the pin is a precaution, as for a computed table name in dynamic SQL.
		return !slices.Contains([]string{"", cursorName(0), textCursorPin}, c.name)
	case AppLock, ExecuteAs, AppRole, DTC, XMLDocument, IdentityInsert, SessionContext, SessionContextReadOnly, OpenKey, SingleUser, RandSeed:
		return true
	}
	return false
}

// mayBeCleanedUp reports whether the code has a statement that ends the state, although the analysis cannot prove that
// the statement runs. A statement that precedes an unconditional creation does not count.
func (c *change) mayBeCleanedUp() bool { return c.cond && (c.mayEnd || c.ends > 0) }
