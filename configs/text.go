package configs

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// isStrangeSpace reports whether r is an unusual space or invisible character, as found in text
// copied from a web page or word processor.
func isStrangeSpace(r rune) bool {
	return r == '\u00a0' || r >= '\u2000' && r <= '\u200b' || r == '\u202f' || r == '\u3000' || r == '\ufeff'
}

const typographicQuotes = "“”„‟‘’‚‛«»"

const backslashHint = `has a \ in double quotation marks, where it starts an escape sequence; use single quotation marks`

// isEscaped reports whether r results from a YAML escape sequence, as in "C:\new".
func isEscaped(r rune) bool {
	return r < ' ' || r == '\u0085' || r == '\u00a0' || r == '\u2028' || r == '\u2029'
}

// describePastedText describes typographic quotation marks or non-ASCII spaces in an unquoted value. Inside
// straight quotation marks they count as intentional.
func describePastedText(text string) string {
	first, _ := utf8.DecodeRuneInString(text)
	last, _ := utf8.DecodeLastRuneInString(text)
	switch {
	case strings.ContainsRune(typographicQuotes, first):
		return fmt.Sprintf(`must be in straight quotation marks ("), not %c`, first)
	case isStrangeSpace(first) || isStrangeSpace(last):
		return "begins or ends with a non-ASCII space character; remove it"
	}
	if _, after, found := strings.Cut(text, ":"); found {
		if next, _ := utf8.DecodeRuneInString(after); isStrangeSpace(next) {
			return "has a non-ASCII space character after the colon; replace it with a regular space"
		}
	}
	return ""
}
