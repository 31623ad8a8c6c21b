package console

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"sluice.internal/sluice.git/internal/refusal"
)

// checkPastedChars refuses a command with punctuation from a word processor or a web page. The tokenizer
// takes such characters for part of a name, so the command would succeed and apply to no client.
func checkPastedChars(st parsedStatement) *refusal.Error {
	for _, t := range st.all {
		if t.quoted {
			continue
		}
		if kind, r := findPastedChar(t.text); kind != "" {
			return badCommand("nothing was run: %.130q contains %s (%U); retype it, or enclose the name in [ ] if the character belongs to it", t.text, kind, r)
		}
	}
	return nil
}

// findPastedChar returns the first character of word that checkPastedChars refuses, and its description. Apostrophes
// and zero-width joiners occur within real names, so they are refused only at the start or end of a word.
func findPastedChar(word string) (kind string, _ rune) {
	for i, r := range word {
		atEdge := i == 0 || i+utf8.RuneLen(r) == len(word)
		switch {
		case r < utf8.RuneSelf:
		case r == utf8.RuneError:
			return "a character in an unknown encoding", r
		case unicode.IsSpace(r):
			return "a special space", r
		case strings.ContainsRune("，、；", r):
			return "a full-width separator", r
		case atEdge && (unicode.Is(unicode.Quotation_Mark, r) || strings.ContainsRune("´′″", r)):
			return "a typographic quotation mark", r
		case atEdge && unicode.Is(unicode.Cf, r):
			return "an invisible character", r
		}
	}
	return "", 0
}
