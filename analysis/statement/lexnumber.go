package statement

// readNumber reads a binary constant, or the longest prefix of the input that is a number.
func (l *lexer) readNumber(t *token) {
	b := l.b
	start := l.pos
	i := start
	t.kind = tokNumber
	if isUnit(b, i, '0') && (isUnit(b, i+2, 'x') || isUnit(b, i+2, 'X')) {
		t.kind = tokBinary
		i = hexDigits(b, i+4)
		for next := skipContinuation(b, i); next > i; next = skipContinuation(b, i) {
			i, t.incomplete = hexDigits(b, next), true
		}
	} else {
		i = digits(b, i)
		if isUnit(b, i, '.') {
			i = digits(b, i+2)
		}
		if isUnit(b, i, 'e') || isUnit(b, i, 'E') {
			j := i + 2
			if isUnit(b, j, '+') || isUnit(b, j, '-') {
				j += 2
			}
			switch k := digits(b, j); {
			case k > j:
				i = k
			case j+1 < len(b) && partOfName(b, j) || j > i+2:
				// The text is ambiguous: in "1EXEC", for example, a server may read "1E" as the number.
				l.ambiguous = true
			}
		}
	}
	if i+7 >= len(b) && !l.final { // an exponent may follow in the next part of the input
		if i-start <= l.maxRetryBytes {
			t.kind = tokCut
			return
		}
		t.incomplete = true
	}
	t.text = b[start:i]
	l.pos = i
}

func digits(b []byte, i int) int {
	for i+1 < len(b) && b[i+1] == 0 && b[i] >= '0' && b[i] <= '9' {
		i += 2
	}
	return i
}

func isUnit(b []byte, i int, c byte) bool { return i+1 < len(b) && b[i] == c && b[i+1] == 0 }

func isHex(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'a' && c <= 'f' || c >= 'A' && c <= 'F'
}

func hexDigits(b []byte, i int) int {
	for i+1 < len(b) && b[i+1] == 0 && isHex(b[i]) {
		i += 2
	}
	return i
}

// skipContinuation skips the line continuation (a backslash and a line break) at offset i of a
// binary constant, if there is one.
func skipContinuation(b []byte, i int) int {
	end := i + 2
	if isUnit(b, end, '\r') {
		end += 2
	}
	if isUnit(b, i, '\\') && isUnit(b, end, '\n') {
		return end + 2
	}
	return i
}
