package configs

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// FoldName returns the form in which names are compared. Case (as in [strings.EqualFold]) and
// trailing spaces are ignored, as in SQL Server's usual collations.
func FoldName(name string) string {
	name = strings.TrimRight(name, " ")
	if isLowerASCII(name) {
		return name
	}
	return strings.Map(func(r rune) rune {
		if r >= utf8.RuneSelf {
			for first, next := r, unicode.SimpleFold(r); next != first; next = unicode.SimpleFold(next) {
				r = min(r, next)
			}
		}
		if 'A' <= r && r <= 'Z' {
			r += 'a' - 'A'
		}
		return r
	}, name)
}

func isLowerASCII(s string) bool {
	for _, c := range []byte(s) {
		if c >= utf8.RuneSelf || 'A' <= c && c <= 'Z' {
			return false
		}
	}
	return true
}
