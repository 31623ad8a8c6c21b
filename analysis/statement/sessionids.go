package statement

import (
	"strconv"

	"sluice.internal/sluice.git/tds"
)

// SessionIDs describes the IDs by which a text itself selects sessions, as in KILL 12345 or in spid IN (57, 12345).
type SessionIDs struct {
	Highest int  // the highest literal, or 0
	Others  bool // an ID is compared with something else than a literal or @@SPID
	// System means that the text has a command or system view for sessions. Otherwise a column such as session_id
	// belongs to one of the application's tables or views.
	System bool
}

// OnlyLiterals reports whether the text names every session that it looks up.
func (s SessionIDs) OnlyLiterals() bool { return s.System && s.Highest > 0 && !s.Others }

// ReadSessionIDs parses a whole text.
func ReadSessionIDs(utf16 []byte) (ids SessionIDs) {
	expected, compared := false, false
	for s := NewScanner(utf16); s.Next(); {
		switch t := &s.tok; {
		case t.kind == tokNumber, t.kind == tokString:
			if n, err := strconv.ParseInt(tds.DecodeUTF16(t.text), 10, 16); expected && err == nil {
				ids.Highest = max(ids.Highest, int(n))
			}
			compared = false
		case t.is('='), t.is(','), t.isWord("IN"):
			compared = expected && (!t.is(',') || ids.Highest > 0)
		case !t.is('('):
			ids.Others = ids.Others || compared && !isSPID(t)
			takesID := isSessionIDTaker(t)
			ids.System = ids.System || takesID
			expected = takesID || isSessionColumn(t) || equalsWord(t.text, "REQUEST_SESSION_ID")
			compared = false
		}
	}
	return ids
}
