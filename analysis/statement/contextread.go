package statement

import (
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// Session context keys and CONTEXT_INFO may get values that the text does not
// show, because they are computed or set by stored code. If the name is known,
// a probe query reads the value from the server.

// ContextQuestion returns a probe query for the context values that pin the
// client, or "" if none can be read. LearnContext reads its result.
func (st *State) ContextQuestion() string {
	var ask []string
	for i := range st.pins {
		switch p := &st.pins[i]; {
		case !p.OfContext():
		case p.Reason == SetOption:
			ask = append(ask, "SELECT CONTEXT_INFO()")
		case p.Reason == SessionContextReadOnly:
			ask = append(ask, readOnlyProbe(p.Name, i), collationProbe(p.Name))
		default:
			ask = append(ask, "SELECT SESSION_CONTEXT("+sqlquote.Unicode(p.Name)+")", collationProbe(p.Name))
		}
	}
	if len(ask) == 0 {
		return ""
	}
	// PRINT resets @@ROWCOUNT to 0, because the client could mistake the probe's row
	// count for its own.
	return strings.Join(ask, " ") + " PRINT ''"
}

// OfContext reports whether ContextQuestion reads a value for this pin. The pin must be for
// CONTEXT_INFO or for a named session context key. OfContext is false once a probe has failed to end
// the pin, and until the client sets a key again.
func (p *Pin) OfContext() bool {
	key := p.Reason == SessionContext || p.Reason == SessionContextReadOnly
	isContextInfo := p.Reason == SetOption && p.Name == ContextInfo.String()
	return !p.probed && (key && p.Name != "" || isContextInfo)
}

// markContextUnprobed makes ContextQuestion ask again for the values that could not be restored. A new value
// may have replaced one of them, or made room for it.
func (st *State) markContextUnprobed() {
	for i := range st.pins {
		st.pins[i].probed = false
	}
}

// LearnContext applies the result of ContextQuestion. It stores each value in the client's settings,
// and drops the value's pin. A value that cannot be replayed keeps its pin. If the number of values is
// wrong, for example because the query failed, all pins stay.
func (st *State) LearnContext(values []tds.Value, now time.Time) {
	var asked []*Pin
	want := 0
	for i := range st.pins {
		if p := &st.pins[i]; p.OfContext() {
			asked, want = append(asked, p), want+p.resultColumns()
		}
	}
	next := st.Settings
	complete := len(values) == want
	for _, p := range asked {
		p.probed = true
		if complete {
			p.ended = next.storeContextValue(p, values[:p.resultColumns()])
			values = values[p.resultColumns():]
		}
	}
	st.drop(func(p *Pin) bool { return p.ended })
	st.Settle(next, now)
}

// storeContextValue stores a context value. It returns false if the value cannot be
// replayed.
func (s *Settings) storeContextValue(p *Pin, values []tds.Value) bool {
	a := argument{value: valueOf(values[0]), length: lengthOfValue(values[0])}
	literal, ok := a.literal()
	if ok && p.Reason != SetOption {
		literal, ok = withCollation(literal, values[len(values)-1])
	}
	switch {
	case !ok:
		return false
	case p.Reason == SessionContext:
		return s.setKey(p.Name, literal, false)
	case p.Reason == SessionContextReadOnly:
		return s.storeProbedKey(p.Name, literal, values[1])
	case literal == "NULL": // CONTEXT_INFO was never set, because no statement makes it NULL again
		s.unknown &^= 1 << ContextInfo
		return true
	}
	return a.value.kind == tokBinary && s.setContextInfo(a.value.value())
}

// valueOf makes a token from a column value.
func valueOf(v tds.Value) token {
	if v.Raw == nil {
		return token{kind: tokWord, kw: kwNull}
	}
	return shortToken(v.Type, v.Raw)
}
