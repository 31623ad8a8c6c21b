package spidalias

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
)

// overlap is how many bytes a Search keeps of each part. It exceeds the longest form of a number, with its neighbors.
const overlap = 48

// Search looks for a number in a request, which may arrive in parts. It finds the number's digits wherever they
// are not part of a longer number. It cannot know what the number means there.
type Search struct {
	Number uint16
	// Typed means that the request may have parameters or rows. The search then also covers single-byte text,
	// integers, floats and decimals without a fraction, as TDS encodes them.
	Typed bool
	Found bool

	tail []byte
}

// Add searches the next part of the request.
func (s *Search) Add(part []byte, last bool) {
	if s.Found {
		return
	}
	searched := len(s.tail)
	if searched > 0 {
		part = slices.Concat(s.tail, part)
	}
	var narrowBuffer [5]byte
	var wideBuffer [10]byte
	narrow, wide := strconv.AppendUint(narrowBuffer[:0], uint64(s.Number), 10), wideBuffer[:0]
	for _, digit := range narrow {
		wide = append(wide, digit, 0)
	}
	s.Found = hasDigits(part, wide, 2, searched, last) || s.Typed && (hasDigits(part, narrow, 1, searched, last) || hasValue(part, s.Number))
	if !last {
		s.tail = bytes.Clone(part[max(len(part)-overlap, 0):])
	}
}

// hasDigits reports whether text has the digits as a whole number, perhaps with leading zeros. width is the size of a
// character. The first searched bytes are only context. Digits at the end of text count only if nothing follows.
func hasDigits(text, digits []byte, width, searched int, last bool) bool {
	isDigit := func(at int, lowest byte) bool {
		return at >= 0 && at+width <= len(text) && text[at] >= lowest && text[at] <= '9' && (width == 1 || text[at+1] == 0)
	}
	for from := max(searched-len(digits)-width+1, 0); ; {
		i := bytes.Index(text[from:], digits)
		if i < 0 {
			return false
		}
		start, end := from+i, from+i+len(digits)
		before := start - width
		for isDigit(before, '0') && !isDigit(before, '1') {
			before -= width
		}
		if !isDigit(before, '1') && !isDigit(end, '0') && (last || end+width <= len(text)) {
			return true
		}
		from = start + 1
	}
}

// hasValue reports whether b has n as a binary value behind its length or its type (MS-TDS 2.2.5.5.1).
func hasValue(b []byte, n uint16) bool {
	const fixedSmallint, fixedInt, positive = 0x34, 0x38, 1
	low, high := byte(n), byte(n>>8)
	float := [9]byte{8}
	binary.LittleEndian.PutUint64(float[1:], math.Float64bits(float64(n)))
	for _, form := range [...][]byte{
		{2, 2, low, high},
		{0, fixedSmallint, low, high},
		{4, low, high, 0, 0},
		{fixedInt, low, high, 0, 0},
		{8, low, high, 0, 0, 0, 0, 0, 0},
		{positive, low, high, 0, 0},
		{3, positive, low, high},
		{4, positive, low, high, 0},
		float[:],
	} {
		if bytes.Contains(b, form) {
			return true
		}
	}
	return false
}
