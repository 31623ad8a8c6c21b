package workload

// Many applications embed literals in their SQL, so that texts rarely repeat.
// Normalizing each one would cost as much as serving a fast request.

// roughHash hashes UTF-16LE SQL text, skipping literals and comments. It makes one pass, and is
// cheaper than statement.Shape. Texts with equal hashes have the same shape, but the reverse need not
// hold. ok is false for text that this simple scan could misread, such as an unterminated string.
func roughHash(text []byte) (h uint64, ok bool) {
	const (
		offset  = 14695981039346656037 // FNV-1a parameters
		prime   = 1099511628211
		quoted  = 1 << 16 // token markers lie outside the range of UTF-16 code units
		comment = 2 << 16
		number  = 3 << 16 // a separate marker, because the dot in "1." belongs to the number
	)
	h = offset
	name := false // inside an identifier, where digits are not a literal
	for i := 0; i+1 < len(text); i += 2 {
		c := utf16At(text, i)
		switch {
		case c == '\'' || c == '"':
			for i = indexOfDelimiter(text, i, c); utf16At(text, i+2) == c; { // a doubled quote is an escape
				i = indexOfDelimiter(text, i+2, c)
			}
			if i+1 >= len(text) { // the string is unterminated
				return 0, false
			}
			h, name = (h^quoted^uint64(c))*prime, false // N'' is one literal, but N"" is two tokens
			continue
		case c == '[':
			end := indexOfDelimiter(text, i, ']')
			for ; i < end; i += 2 {
				h = (h ^ uint64(utf16At(text, i))) * prime
			}
			if i+1 >= len(text) { // the name is unterminated
				return 0, false
			}
			c, name = ']', false
		case c == ']': // an escaped bracket, as in "[a]]b]"
			return 0, false
		case c >= '0' && c <= '9' && !name:
			for i+3 < len(text) && utf16At(text, i+2) >= '0' && utf16At(text, i+2) <= '9' {
				i += 2
			}
			if utf16At(text, i+2)|0x20 == 'x' { // 0x1F is one literal, but 00x1F is a literal and a name
				return 0, false
			}
			h = (h ^ number) * prime
			continue
		case c == '-' && utf16At(text, i+2) == '-', c == '/' && utf16At(text, i+2) == '*':
			if i = commentEnd(text, i); i < 0 {
				return 0, false
			}
			h, name = (h^comment)*prime, false
			continue
		default:
			name = isNameUnit(c)
		}
		h = (h ^ uint64(c)) * prime
	}
	return h, true
}

// isNameUnit reports whether a UTF-16 code unit can be part of a bare name.
func isNameUnit(c uint16) bool {
	letter := c|0x20 >= 'a' && c|0x20 <= 'z' || c >= 0x80
	digit := c >= '0' && c <= '9'
	symbol := c == '_' || c == '@' || c == '#' || c == '$'
	return letter || digit || symbol
}

// utf16At returns the UTF-16 code unit at byte offset i, or 0 past the end.
func utf16At(text []byte, i int) uint16 {
	if i+1 >= len(text) {
		return 0
	}
	return uint16(text[i]) | uint16(text[i+1])<<8
}

// indexOfDelimiter returns the offset of the first occurrence of the given delimiter after i,
// or the end of the text.
func indexOfDelimiter(text []byte, i int, mark uint16) int {
	for i += 2; i+1 < len(text) && utf16At(text, i) != mark; {
		i += 2
	}
	return i
}

// commentEnd returns the offset of the last character of the comment that starts at i.
// It returns -1 if the comment is nested or unterminated.
func commentEnd(text []byte, i int) int {
	line := utf16At(text, i) == '-'
	for i += 4; i+1 < len(text); i += 2 {
		switch c, next := utf16At(text, i), utf16At(text, i+2); {
		case line && (c == '\r' || c == '\n'):
			return i
		case !line && c == '*' && next == '/':
			return i + 2
		case !line && c == '/' && next == '*':
			return -1
		}
	}
	if line {
		return i
	}
	return -1
}
