package packets

// KeepLast updates last, which holds the final n bytes of a message so far, with the next payload. It
// returns the new number of bytes in last.
func KeepLast(last []byte, n int, payload []byte) int {
	if len(payload) >= len(last) {
		return copy(last, payload[len(payload)-len(last):])
	}
	kept := min(n, len(last)-len(payload))
	copy(last, last[n-kept:n])
	return kept + copy(last[kept:], payload)
}
