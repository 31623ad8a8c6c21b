package statement

import (
	"strings"

	"sluice.internal/sluice.git/analysis/utf16word"
	"sluice.internal/sluice.git/tds"
)

// maxUse is the longest text that OnlyUses reads, in bytes: room for a name and white space.
const maxUse = 2*128 + 200

// OnlyUses reports whether a text is USE with one name, and nothing else.
func OnlyUses(utf16 []byte) bool {
	if len(utf16) > maxUse {
		return false
	}
	text := strings.Trim(tds.DecodeUTF16(utf16), " \t\r\n;")
	if len(text) < 5 || !strings.EqualFold(text[:3], "USE") {
		return false
	}
	name := strings.TrimLeft(text[3:], " \t\r\n")
	if n := len(name); n > 2 && (name[0] == '[' && name[n-1] == ']' || name[0] == '"' && name[n-1] == '"') {
		return !strings.ContainsAny(name[1:n-1], `[]"`)
	}
	return len(name) < len(text)-3 && !strings.ContainsAny(name, " \t\r\n;[]\"'-/*(")
}

// UsedDatabases returns the database of each USE statement in a batch, which may be
// truncated (whole is then false). Comments and strings do not count.
func UsedDatabases(utf16 []byte, whole bool) (names []string) {
	if !mentionsUse(utf16) {
		return nil
	}
	var r reader
	r.lex.b = utf16
	r.lex.final = whole
	r.lex.maxRetryBytes = len(utf16)
	var t token
	for afterUse := false; ; afterUse = t.kind == tokWord && t.kw == kwUse {
		r.lex.next(&t)
		if t.kind <= tokCut {
			return names
		}
		queryHint := t.kind == tokWord && (equalsWord(t.text, "HINT") || equalsWord(t.text, "PLAN"))
		if afterUse && t.isName() && !queryHint {
			names = append(names, t.value())
		}
	}
}

// mentionsUse reports whether the letters USE occur without another letter after them.
func mentionsUse(utf16 []byte) bool {
	const lower = 'a' - 'A'
	for i := 0; i+8 <= len(utf16); i += 2 {
		if utf16[i]|lower == 'u' && utf16word.HasPrefix(utf16[i:], "use") {
			if next := utf16[i+6] | lower; next < 'a' || next > 'z' || utf16[i+7] != 0 {
				return true
			}
		}
	}
	return false
}
