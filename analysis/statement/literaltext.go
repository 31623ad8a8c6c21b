package statement

import (
	"strings"
	"unicode/utf8"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// origin records where a token's value came from, which its kind and text do
// not show.
type origin uint8

const (
	fromText     origin = iota // a literal of SQL text
	fromMoney                  // a money literal; the token's text omits the currency sign
	fromValue                  // an RPC parameter or a column value, whose text needs no unescaping
	fromFixed                  // a char, nchar or binary value at its full length
	fromUnpadded               // a char, nchar or binary value that is shorter than its type, so the server pads it
)

// originOf returns the origin of a string or binary value of size bytes.
func originOf(t tds.TypeInfo, size int) origin {
	switch {
	case t.ID != tds.TypeNChar && t.ID != tds.TypeBigChar && t.ID != tds.TypeBigBinary:
		return fromValue
	case size == t.Size && size > 0:
		return fromFixed
	}
	return fromUnpadded
}

// hasContinuation reports whether s has a backslash before a line end. SQL Server
// removes both from a literal ("Backslash (Line Continuation)" in the T-SQL
// reference); other servers keep them.
func hasContinuation(s string) bool {
	return strings.Contains(s, "\\\n") || strings.Contains(s, "\\\r")
}

// isVerbatimSafe reports whether every server reads s unchanged between quotes or
// brackets. U+FFFD may stand for an unpaired surrogate; see tds.DecodeUTF16.
func isVerbatimSafe(s string) bool {
	for i := range len(s) {
		if c := s[i]; c == 0 || c == '\\' || c >= utf8.RuneSelf {
			return !hasContinuation(s) && !strings.ContainsAny(s, "\x00\uFFFD")
		}
	}
	return true
}

// stringLiteral formats a string so that it has the same type and bytes in
// another batch. It returns false if the bytes are unknown.
func (a *argument) stringLiteral() (string, bool) {
	t := &a.value
	s := t.value()
	quoted := sqlquote.String(s)
	open, typ := "'", "varchar"
	if t.unicode {
		quoted = sqlquote.Unicode(s)
		open, typ = "N'", "nvarchar"
	}
	units := len(t.text) / 2
	switch {
	case t.unicode && !wellFormed(t.text),
		!t.unicode && !isASCII(s), // the string's bytes depend on the code page of the database
		strings.Contains(s, "\x00"),
		t.origin == fromText && hasContinuation(s):
		return "", false
	case !hasContinuation(s):
		return a.withLength(typ, quoted, units)
	}
	// Split the string into concatenated literals between each backslash and line break,
	// so that the server does not read the pair as a line continuation.
	split := strings.NewReplacer("\\\n", "\\' + "+open+"\n", "\\\r", "\\' + "+open+"\r")
	return a.withLength(typ, split.Replace(quoted), units)
}

// wellFormed reports whether UTF-16LE text has no unpaired surrogate.
func wellFormed(b []byte) bool {
	high := false
	for i := 0; i+1 < len(b); i += 2 {
		top := b[i+1] & 0xFC
		if high != (top == 0xDC) {
			return false
		}
		high = top == 0xD8
	}
	return !high
}
