package tds

import (
	"encoding/binary"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// appendUTF16 appends s as UTF-16LE.
func appendUTF16(dst []byte, s string) []byte {
	dst = slices.Grow(dst, 2*utf8.RuneCountInString(s))
	for _, r := range s {
		if r1, r2 := utf16.EncodeRune(r); r1 != utf8.RuneError {
			dst = binary.LittleEndian.AppendUint16(dst, uint16(r1))
			dst = binary.LittleEndian.AppendUint16(dst, uint16(r2))
			continue
		}
		dst = binary.LittleEndian.AppendUint16(dst, uint16(r))
	}
	return dst
}

// AppendUTF16 appends s as UTF-16LE, the encoding of all text in TDS 7 and later.
func AppendUTF16(dst []byte, s string) []byte { return appendUTF16(dst, s) }

// DecodeUTF16 returns the text of UTF-16LE bytes; an odd last byte is left out
// and unpaired surrogates become U+FFFD.
func DecodeUTF16(b []byte) string {
	if len(b) < 2 {
		return ""
	}
	var out strings.Builder
	out.Grow(len(b) / 2)
	var chunk [256]byte
	for len(b) >= 2 {
		var text []byte
		text, b = decodeUTF16Chunk(chunk[:0], b)
		out.Write(text)
	}
	return out.String()
}

// decodeUTF16Chunk appends as much of b as fits in the capacity of dst, and returns the rest of b too.
func decodeUTF16Chunk(dst, b []byte) (text, rest []byte) {
	const nonASCIIMask = 0xFF80_FF80_FF80_FF80 // the bits that no ASCII character has, for four UTF-16 units
	for len(b) >= 2 && len(dst)+utf8.UTFMax <= cap(dst) {
		if len(b) >= 8 {
			if units := binary.LittleEndian.Uint64(b); units&nonASCIIMask == 0 {
				dst = append(dst, byte(units), byte(units>>16), byte(units>>32), byte(units>>48))
				b = b[8:]
				continue
			}
		}
		r := rune(binary.LittleEndian.Uint16(b))
		b = b[2:]
		if utf16.IsSurrogate(r) && len(b) >= 2 {
			if r = utf16.DecodeRune(r, rune(binary.LittleEndian.Uint16(b))); r != utf8.RuneError {
				b = b[2:]
			}
		}
		dst = utf8.AppendRune(dst, r) // an unpaired surrogate becomes U+FFFD
	}
	return dst, b
}

// utf16Len is the length of s in UTF-16 units.
func utf16Len(s string) int {
	n := 0
	for _, r := range s {
		n++
		if r > 0xFFFF {
			n++
		}
	}
	return n
}

// truncateUTF16 shortens s to at most n UTF-16 units.
func truncateUTF16(s string, n int) string {
	for i, r := range s {
		w := 1
		if r > 0xFFFF {
			w = 2
		}
		if n < w {
			return s[:i]
		}
		n -= w
	}
	return s
}

// appendBVarchar appends a B_VARCHAR; text past 255 units is cut.
func appendBVarchar(dst []byte, s string) []byte {
	s = truncateUTF16(s, 255)
	return appendUTF16(append(dst, byte(utf16Len(s))), s)
}

// appendUSVarchar appends a US_VARCHAR; text past 65,535 units is cut.
func appendUSVarchar(dst []byte, s string) []byte {
	s = truncateUTF16(s, 0xFFFF)
	return appendUTF16(binary.LittleEndian.AppendUint16(dst, uint16(utf16Len(s))), s)
}

// IsSpace reports whether SQL Server treats a UTF-16 unit of T-SQL as white space: a
// control character, or a Unicode space such as U+00A0 from a web page. All code that
// parses T-SQL uses this definition.
func IsSpace(unit uint16) bool { return unit <= ' ' || unit >= 0x85 && unicode.IsSpace(rune(unit)) }
