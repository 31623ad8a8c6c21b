package statement

import (
	"slices"
	"strings"
	"testing"
)

// Passes skip an ordinary word, so no word that they look for may be one.
func TestOrdinaryWords(t *testing.T) {
	t.Parallel()
	isOrdinary := func(word string) bool {
		s := newSyntax(u16(word))
		s.next()
		return s.isOrdinary()
	}
	special := []string{"SELECT", "#orders", "@@SPID", "@orders", "[orders]", "'orders'", "preços", "5", ","}
	for _, w := range slices.Concat(special, roleWords.words, sessionWords.words, sessionColumns.words,
		sessionIDTakers.words, tempdbWords.words, metadataFunctions.words) {
		if isOrdinary(w) || isOrdinary(strings.ToLower(w)) {
			t.Errorf("%s is ordinary", w)
		}
	}
	for _, w := range []string{"orders", "CustomerID", "sr_recno"} {
		if !isOrdinary(w) {
			t.Errorf("%s is not ordinary", w)
		}
	}
}

// A key has only the end of a long word.
func TestKeywordsMatchWholeWords(t *testing.T) {
	t.Parallel()
	keywordOf := func(word string) keyword {
		s := NewScanner(u16(word))
		s.Next()
		return s.tok.kw
	}
	for word, want := range keywordWords {
		if got := keywordOf(strings.ToLower(word)); got != want {
			t.Errorf("%s is keyword %d, want %d", word, got, want)
		}
		for _, other := range []string{"x" + word, "b" + word, "xx" + word, "z" + word[1:], word + "x"} {
			if keywordOf(other) != noKeyword {
				t.Errorf("%s is a keyword", other)
			}
		}
	}
}
