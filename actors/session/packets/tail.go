package packets

// KeepLast keeps the final bytes of a message that arrives packet by packet. It appends payload to
// last[:n], and drops the oldest bytes if the result does not fit in last. It returns the new n.
func KeepLast(last []byte, n int, payload []byte) int {
	if len(payload) >= len(last) {
		return copy(last, payload[len(payload)-len(last):])
	}
	kept := min(n, len(last)-len(payload))
	copy(last, last[n-kept:n])
	return kept + copy(last[kept:], payload)
}
