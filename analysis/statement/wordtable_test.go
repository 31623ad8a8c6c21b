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
		s := NewScanner(u16(word))
		s.Next()
		return s.lex.ordinary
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
