package statement

import "sluice.internal/sluice.git/analysis/utf16word"

// OnlyUses reports whether a text is USE with one name, and nothing else.
func OnlyUses(utf16 []byte) bool {
	if !beginsWith(utf16, kwUse) {
		return false
	}
	s, words := NewScanner(utf16), 0
	for words <= 2 && s.Next() {
		switch {
		case s.tok.isName():
			words++
		case !s.Is(';') || words == 1:
			return false
		}
	}
	return words == 2 && s.Clear()
}

// UsedDatabases returns the database of each USE statement in a batch, which may be
// truncated (whole is then false). Comments and strings do not count.
func UsedDatabases(utf16 []byte, whole bool) (names []string) {
	if !mentionsUse(utf16) {
		return nil
	}
	l := lexer{b: utf16, final: whole, maxRetryBytes: len(utf16)}
	var t token
	for afterUse := false; ; afterUse = t.kind == tokWord && t.kw == kwUse {
		l.next(&t)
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
