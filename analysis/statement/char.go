package statement

import (
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"sluice.internal/sluice.git/tds"
)

// class is the lexical class of an ASCII character.
type class uint8

const (
	classSpace  class = iota // white space and control characters
	classLetter              // starts or continues a name; includes _ and #
	classDigit
	classSign // @ and $, which continue a name
	classPunct
)

var classes = func() (t [128]class) {
	for c := range t {
		switch {
		case tds.IsSpace(uint16(c)):
			t[c] = classSpace
		case c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_' || c == '#':
			t[c] = classLetter
		case c >= '0' && c <= '9':
			t[c] = classDigit
		case c == '@' || c == '$':
			t[c] = classSign
		default:
			t[c] = classPunct
		}
	}
	return t
}()

// upper maps ASCII letters to upper case; it is 0 for characters that cannot be part of a name.
var upper = func() (t [128]byte) {
	for c := range t {
		switch classes[c] {
		case classLetter, classDigit, classSign:
			t[c] = byte(c)
			if c >= 'a' && c <= 'z' {
				t[c] = byte(c) - 'a' + 'A'
			}
		}
	}
	return t
}()

// isWideNameChar reports whether a non-ASCII UTF-16 unit can be part of a name. Any other such unit
// separates tokens, like a space.
func isWideNameChar(u uint16) bool {
	r := rune(u)
	if utf16.IsSurrogate(r) {
		return true
	}
	return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.In(r, unicode.Mn, unicode.Mc, unicode.Pc, unicode.Nl)
}

// utf16At reads the UTF-16 unit at byte i.
func utf16At(b []byte, i int) uint16 { return uint16(b[i]) | uint16(b[i+1])<<8 }

// asciiAt returns the ASCII character at byte i, or 0 for any other unit and past the end.
func asciiAt(b []byte, i int) byte {
	if i+1 >= len(b) || utf16At(b, i) >= 0x80 {
		return 0
	}
	return b[i]
}

// equalFold compares two names without regard to case.
func equalFold(a, b string) bool {
	for _, x := range a {
		y, size := utf8.DecodeRuneInString(b)
		if size == 0 || unicode.ToUpper(x) != unicode.ToUpper(y) {
			return false
		}
		b = b[size:]
	}
	return b == ""
}
