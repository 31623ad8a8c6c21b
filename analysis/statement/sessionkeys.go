package statement

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/sqlquote"
)

// maxContextBytes limits the tracked session context, in bytes of text.
const maxContextBytes = 1024

// Separators of stored entries. A key or value that contains one is not stored, and pins
// the client instead.
const (
	keyEnd   = "\x00"
	valueEnd = "\x01"
)

// readOnlyMark begins the literal of a key that was set with @read_only = 1.
const readOnlyMark = "\x02"

// Settings.keys stores the session context as one string. Each entry is key + keyEnd + literal, and
// valueEnd separates the entries. They are sorted by key, so that equal contexts are equal strings.
//
// A server may treat keys that differ only in case or trailing spaces as one key. So setKey rejects a
// second spelling of a stored key.

// setKey sets a key to a literal. It returns false if the key cannot be
// tracked. A read-only key keeps its value, as it does on the server.
func (s *Settings) setKey(key, literal string, readOnly bool) bool {
	if s.unknown.Has(SessionKeys) {
		return false
	}
	for _, e := range splitKeys(s.keys) {
		switch k, v, _ := strings.Cut(e, keyEnd); {
		case k == key && strings.HasPrefix(v, readOnlyMark):
			return true
		case k != key && equalFold(strings.TrimRight(k, " "), strings.TrimRight(key, " ")):
			return false
		}
	}
	if readOnly {
		literal = readOnlyMark + literal
	}
	return s.storeKey(key, literal)
}

// storeKey replaces the entry of a key. It returns false if the entry cannot be stored.
func (s *Settings) storeKey(key, literal string) bool {
	if key == "" || strings.ContainsAny(key+literal, keyEnd+valueEnd) {
		return false
	}
	list := slices.DeleteFunc(splitKeys(s.keys), func(e string) bool { return strings.HasPrefix(e, key+keyEnd) })
	if literal != "NULL" {
		list = append(list, key+keyEnd+literal)
	}
	slices.Sort(list)
	keys := strings.Join(list, valueEnd)
	if len(keys) > maxContextBytes {
		return false
	}
	s.keys = keys
	return true
}

// keyValue returns the literal of a key, which is NULL if the key is not set.
func (s *Settings) keyValue(key string) (literal string, readOnly bool) {
	for _, e := range splitKeys(s.keys) {
		if v, ok := strings.CutPrefix(e, key+keyEnd); ok {
			return strings.CutPrefix(v, readOnlyMark)
		}
	}
	return "NULL", false
}

// hasReadOnly reports whether a stored context, or a single entry, has a read-only key.
func hasReadOnly(keys string) bool { return strings.Contains(keys, keyEnd+readOnlyMark) }

// maxKeyName is the longest key, in bytes. A server truncates longer ones.
const maxKeyName = 128

// contextKey returns the name of a session context key. It returns false if a
// server may read the name differently, because of its code page or a line
// continuation.
func (a *argument) contextKey() (string, bool) {
	name, ok := a.text()
	sameBytes := ok && (a.value.unicode || isASCII(name)) && isVerbatimSafe(name)
	if !ok || len(name) > maxKeyName || !sameBytes || a.value.origin == fromUnpadded {
		return "", false
	}
	return name, true
}

func splitKeys(keys string) []string {
	if keys == "" {
		return nil
	}
	return strings.Split(keys, valueEnd)
}

// replayKeys appends the calls that turn one session context into another. It returns
// false if a read-only key prevents that; only a reset removes such a key.
func replayKeys(dst []string, from, to string) ([]string, bool) {
	have, want := splitKeys(from), splitKeys(to)
	for _, e := range have {
		if hasReadOnly(e) && !slices.Contains(want, e) {
			return dst, false
		}
		k, _, _ := strings.Cut(e, keyEnd)
		if !slices.ContainsFunc(want, func(w string) bool { return strings.HasPrefix(w, k+keyEnd) }) {
			dst = append(dst, setContextCall(k, "NULL", len(dst)))
		}
	}
	for _, e := range want {
		if !slices.Contains(have, e) {
			k, v, _ := strings.Cut(e, keyEnd)
			dst = append(dst, setContextCall(k, v, len(dst)))
		}
	}
	return dst, true
}

func setContextCall(key, literal string, n int) string {
	literal, readOnly := strings.CutPrefix(literal, readOnlyMark)
	declare := ""
	if typ, value, ok := strings.Cut(literal, " "); ok && typ[0] >= 'a' && typ[0] <= 'z' {
		literal = "@v" + itoa(int64(n)) // the variable name is unique within the batch
		declare = "DECLARE " + literal + " " + typ + " = " + value + " "
	}
	if readOnly {
		literal += ", @read_only = 1"
	}
	return declare + "EXEC sys.sp_set_session_context " + sqlquote.Unicode(key) + ", " + literal
}

// keyMode is the argument @read_only of sp_set_session_context.
type keyMode uint8

const (
	keyWritable keyMode = iota
	keyReadOnly
	keyModeUnknown
)

func modeOf(readOnly *argument) keyMode {
	switch {
	case readOnly == nil || readOnly.value.isZero():
		return keyWritable
	case readOnly.value.isOne():
		return keyReadOnly
	}
	return keyModeUnknown
}

// reason returns the pin reason for an untracked key that was set in this
// mode.
func (m keyMode) reason() Reason {
	if m == keyWritable {
		return SessionContext
	}
	return SessionContextReadOnly
}

// setSessionContext analyzes sp_set_session_context. Keys with literal values
// are tracked. Other keys pin by name, so that a probe query can read their
// values.
func setSessionContext(sc *scope, args []argument, ok bool) {
	key, value := findArgument(args, "@key", 0), findArgument(args, "@value", 1)
	if !ok || key == nil || value == nil {
		sc.addEvent(event{kind: pinMade, reason: SessionContext})
		return
	}
	mode := modeOf(findArgument(args, "@read_only", 2))
	if sc.isModule { // the key's previous value is unknown here
		pinKey(sc, key, value, mode)
		return
	}
	assignKey(sc, key, value, mode, sc.mayNotRun())
}

// assignKey sets a session context key, or pins if it cannot be tracked. cond
// means that the statement may not run.
func assignKey(sc *scope, key, value *argument, mode keyMode, cond bool) {
	name, named := key.contextKey()
	literal, isLiteral := value.literal()
	sc.assigned = true // even if the value is unchanged: for another client, the same text may change it
	sc.v.setsContextKey = true
	if sc.v.assignmentsOf(target{SessionKeys, name}) != nil {
		noteKeyValue(sc, key, value, mode)
	}
	next := sc.v.Settings
	switch {
	case !named || !isLiteral || mode == keyModeUnknown || !next.setKey(name, literal, mode == keyReadOnly):
		pinKey(sc, key, value, mode)
	case next == sc.v.Settings:
	case cond:
		pinKey(sc, key, value, mode)
	default:
		sc.addEvent(event{kind: keySet, reason: mode.reason(), name: name})
		sc.assign(&next, false)
	}
}

// pinKey pins the client for a session context key whose value or read-only mode is unknown.
func pinKey(sc *scope, key, value *argument, mode keyMode) {
	noteKeyValue(sc, key, value, mode)
	name, _ := key.contextKey()
	sc.addEvent(event{kind: pinMade, reason: mode.reason(), name: name})
}
