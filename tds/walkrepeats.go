package tds

// Stepping over a row is a chain of dependent loads: each length gives the
// position of the next. In many results consecutive rows have the same layout,
// which means the same token, bitmap and length fields. These are then at known
// offsets, and comparing them with those of the first row takes loads that the
// CPU can overlap. A row in which all are equal parses as the first row does.

const (
	// minStreak is how many rows must have had the size of their predecessor
	// before layouts are compared.
	minStreak = 8
	// maxStreak limits the streak, and with it the work that a mismatch wastes.
	maxStreak = 128
	// lookAhead is how many rows are compared at a time for each row of the streak.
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

// repeats returns how many whole rows follow the one at the start of b, which is
// size bytes long, and have its layout. It may stop early.
func (s *streak) repeats(cols []columnRule, b []byte, size int) int {
	most := min(len(b)/size, lookAhead*int(s.rows))
	if most < 2 {
		return 0
	}
	n := len(sameLayout(cols, b[:most*size], size)) / size
	s.rows = uint16(min(int(s.rows)+n, maxStreak))
	if n < most {
		s.rows = 0
	}
	return n - 1
}

// sameLayout cuts b, which is a multiple of size bytes, before the first row
// that does not have the layout of the row at its start, which is size bytes long.
func sameLayout(cols []columnRule, b []byte, size int) []byte {
	b = sameByte(b, 0, size)
	at, nbc := 1, Token(b[0]) == TokenNBCRow
	for ; nbc && at <= bitmapSize(cols); at++ {
		b = sameByte(b, at, size)
	}
	for i, c := range cols {
		switch {
		case nbc && isNull(b[1:], i):
		case c.form == valueFixed:
			at += int(c.size)
		case c.form == valueLen8:
			b = sameByte(b, at, size)
			at += 1 + int(b[at])
		case c.form == valueLen16:
			b = sameByte(sameByte(b, at, size), at+1, size)
			at += 2 + len16(b[at:])
		default: // the value may have more than one length field
			return b[:size]
		}
	}
	return b
}

// sameByte cuts b before the first row whose byte at offset at differs from
// that of the first row. Unsigned offsets spare the loop its bounds checks.
func sameByte(b []byte, at, size int) []byte {
	want := b[at]
	for i := uint(at + size); i < uint(len(b)); i += uint(size) {
		if b[i] != want {
			return b[:i-uint(at)]
		}
	}
	return b
}
