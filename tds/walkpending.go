package tds

// Gathering reports whether the input so far ends inside a token that goes to
// the Handler. It returns that token and how many bytes of its body have been
// fed, including any length field. ok is false at the end of a token and inside
// a row or a long value.
//
// Together with the body that the Handler later receives, this locates the
// token's bytes in the packets.
func (w *Walker) Gathering() (t Token, body int, ok bool) {
	if w.err != nil || w.state != walkGather || w.skip > 0 {
		return 0, 0, false
	}
	return w.token, len(w.scratch), true
}
