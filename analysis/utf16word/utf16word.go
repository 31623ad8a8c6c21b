// Package utf16word matches ASCII words in UTF-16LE text, ignoring case. Its
// functions run on the request path, so they do not allocate and are small
// enough to inline.
package utf16word

// Equal reports whether text is exactly word. A word that is not ASCII matches nothing.
func Equal(text []byte, word string) bool {
	return len(text) == 2*len(word) && HasPrefix(text, word)
}

// HasPrefix reports whether text starts with word. A word that is not ASCII matches nothing.
func HasPrefix(text []byte, word string) bool {
	if len(text) < 2*len(word) {
		return false
	}
	for i := range len(word) {
		if text[2*i+1] != 0 || foldText[text[2*i]] != foldWord[word[i]] {
			return false
		}
	}
	return true
}

// Both tables convert ASCII letters to lowercase. They map non-ASCII bytes to
// different values, so that a UTF-8 byte of a word never matches a Latin-1
// character of a text.
var foldText, foldWord = foldTable(0x80), foldTable(0x81)

func foldTable(nonASCII byte) (t [256]byte) {
	for c := range t {
		switch {
		case c >= 0x80:
			t[c] = nonASCII
		case c >= 'A' && c <= 'Z':
			t[c] = byte(c) + 'a' - 'A'
		default:
			t[c] = byte(c)
		}
	}
	return t
}
