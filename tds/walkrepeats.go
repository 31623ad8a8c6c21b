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
	// maxStreak is the highest value of streak.rows. It limits how many rows are compared at once, and
	// so how much work is wasted if one of them differs.
	maxStreak = 128
	// lookAhead sets how many rows are compared at once: up to lookAhead*n after a streak of n rows.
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

// countRepeats returns how many complete rows directly after the first row of b have the same
// layout as that row. size is the first row's length in bytes. It looks only a limited distance
// ahead, so more such rows may follow.
//
// countRepeats also updates the streak: matching rows extend it, and a mismatch resets it.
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

// trimToSameLayout returns the leading rows of b that have the same layout as the first row. size
// is the first row's length in bytes, and len(b) must be a multiple of size. If that row has a
// value with a more complex length encoding, such as PLP, only the first row is returned.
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
