package tds

// Skipping a row is a chain of dependent memory loads: each length gives the position
// of the next. In many results, consecutive rows have the same layout: the same token,
// bitmap and length fields. Those fields are then at known offsets, so the CPU can load
// them in parallel to compare them with the first row's. If they all match, the row
// parses as the first row does.

const (
	// minStreak is how many consecutive rows must repeat a size before layouts are
	// compared.
	minStreak = 8
	// maxStreak caps the count of equal-sized rows, which limits the work that a mismatch wastes.
	maxStreak = 128
	// lookAhead is multiplied by the streak's length to get the most rows compared at once.
	lookAhead = 4
)

// streak counts consecutive rows of equal size. It only decides when comparing
// layouts is worth trying, and has no effect on the result of a walk.
type streak struct {
	size uint16 // size of the last row, truncated to 16 bits
	rows uint16
}

// add counts a row, and reports whether the next rows are likely to repeat it.
func (s *streak) add(size int) bool {
	rows := s.rows + 1
	if uint16(size) != s.size {
		rows = 0
	}
	s.size, s.rows = uint16(size), rows
	return rows >= minStreak
}

// countRepeats counts the complete rows that follow the first row of b and have the same
// layout. size is the first row's length in bytes. The count may be too low.
func (s *streak) countRepeats(cols []columnRule, b []byte, size int) int {
	most := min(len(b)/size, lookAhead*int(s.rows))
	if most < 2 {
		return 0
	}
	n := len(trimToSameLayout(cols, b[:most*size], size)) / size
	s.rows = uint16(min(int(s.rows)+n, maxStreak))
	if n < most {
		s.rows = 0
	}
	return n - 1
}

// trimToSameLayout truncates b before the first row whose layout differs from that of its
// first row. size is that row's length in bytes, and len(b) must be a multiple of it.
func trimToSameLayout(cols []columnRule, b []byte, size int) []byte {
	b = trimToSameByte(b, 0, size)
	at, nbc := 1, Token(b[0]) == TokenNBCRow
	for ; nbc && at <= bitmapSize(cols); at++ {
		b = trimToSameByte(b, at, size)
	}
	for i, c := range cols {
		switch {
		case nbc && isNull(b[1:], i):
		case c.form == valueFixed:
			at += int(c.size)
		case c.form == valueLen8:
			b = trimToSameByte(b, at, size)
			at += 1 + int(b[at])
		case c.form == valueLen16:
			b = trimToSameByte(trimToSameByte(b, at, size), at+1, size)
			at += 2 + len16(b[at:])
		default: // the value may have more than one length field
			return b[:size]
		}
	}
	return b
}

// trimToSameByte truncates b before the first row that differs from its first row at the
// given offset. Unsigned offsets let the compiler omit the loop's bounds checks.
func trimToSameByte(b []byte, at, size int) []byte {
	want := b[at]
	for i := uint(at + size); i < uint(len(b)); i += uint(size) {
		if b[i] != want {
			return b[:i-uint(at)]
		}
	}
	return b
}
