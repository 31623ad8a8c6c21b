package packets

// KeepLast tracks the final bytes of a message in the buffer last, which holds n bytes so far. It
// adds the next payload, and returns the new number of bytes.
func KeepLast(last []byte, n int, payload []byte) int {
	if len(payload) >= len(last) {
		return copy(last, payload[len(payload)-len(last):])
	}
	kept := min(n, len(last)-len(payload))
	copy(last, last[n-kept:n])
	return kept + copy(last[kept:], payload)
}
