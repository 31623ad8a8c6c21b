package statement

import "sluice.internal/sluice.git/tds"

// digestLength is the maximum length of a digest, in characters.
const digestLength = 60

// Digest returns the beginning of a statement with literals replaced by ?, and
// without comments: enough to find it in an application, and nothing secret.
func Digest(text []byte) string {
	out := make([]byte, 0, 2*digestLength+8)
	for l := newDisplayLexer(text); len(out) < 2*digestLength && l.next(); {
		if l.spaced {
			out = append(out, ' ', 0)
		}
		out = l.tok.append(out, l.isValue)
	}
	return truncateDigest(tds.DecodeUTF16(out))
}

// append appends the token for display, or ? if it is a value.
func (t *token) append(dst []byte, value bool) []byte {
	switch {
	case value:
		return append(dst, '?', 0)
	case t.kind == tokPunct:
		return append(dst, t.punct, 0)
	case t.kind == tokBracket:
		return append(append(append(dst, '[', 0), t.text...), ']', 0)
	}
	return append(dst, t.text...)
}

// tokenSize is the size of a token in its text, in bytes, delimiters included.
func tokenSize(t *token) int {
	n := len(t.text)
	switch t.kind {
	case tokPunct:
		n = 2
	case tokBracket, tokDouble, tokString:
		n += 4
		if t.unicode {
			n += 2
		}
	}
	return n
}

// truncateDigest cuts a text to the length of a digest.
func truncateDigest(s string) string { return truncateChars(s, digestLength) }

// truncateChars truncates s to the given number of characters.
func truncateChars(s string, most int) string {
	n := 0
	for i := range s {
		if n == most {
			return s[:i]
		}
		n++
	}
	return s
}
