package statement

import (
	"slices"
	"strings"
)

// wordTable maps ASCII words to values, in any case. It rejects most other words without a comparison, so a pass can
// look up every name of a text.
type wordTable[V comparable] struct {
	lengths [32]uint64 // for the low five bits of a first letter, one bit for the length of each word
	entries [32][]wordEntry[V]
	words   []string
}

type wordEntry[V comparable] struct {
	word  string
	value V
}

// newWordTable takes the words of each value, separated by white space. A word has at most 63 characters.
func newWordTable[V comparable](words map[V]string) *wordTable[V] {
	t := new(wordTable[V])
	for value, list := range words {
		for w := range strings.FieldsSeq(list) {
			t.words = append(t.words, w)
			t.lengths[w[0]%32] |= 1 << len(w)
			t.entries[w[0]%32] = append(t.entries[w[0]%32], wordEntry[V]{w, value})
		}
	}
	return t
}

// find returns the value of a word in UTF-16LE, or the zero value.
func (t *wordTable[V]) find(text []byte) (value V) {
	if len(text) == 0 || t.lengths[text[0]%32]>>uint(len(text)/2)&1 == 0 {
		return value
	}
	for _, e := range t.entries[text[0]%32] {
		if equalsWord(text, e.word) {
			return e.value
		}
	}
	return value
}

// frequentLookups has the words of the tables that passes would otherwise search for each name. The lexer tests a word
// against all of them at once, and those passes skip an unlisted one.
var frequentLookups = newWordFilter(roleWords.words, sessionWords.words, sessionColumns.words, sessionIDTakers.words,
	tempdbWords.words, metadataFunctions.words)

// wordFilter is a Bloom filter of words, with the lexer's hash.
type wordFilter [1 << hashBits]bool

func newWordFilter(lists ...[]string) *wordFilter {
	f := new(wordFilter)
	for _, w := range slices.Concat(lists...) {
		f[keyOf(w).hash()] = true
	}
	return f
}
