package tds

// Gathering reports whether the walker is waiting for the rest of a token that it will pass to the
// Handler. If so, t is the token's type, and body counts the bytes received after the type byte,
// including any length field. ok is false between tokens, and inside a row or a long value.
//
// When the Handler later receives the token, the caller can use the count to work out which bytes
// were in which packet.
func (w *Walker) Gathering() (t Token, body int, ok bool) {
	if w.err != nil || w.state != walkGather || w.skip > 0 {
		return 0, 0, false
	}
	return w.token, len(w.scratch), true
}
