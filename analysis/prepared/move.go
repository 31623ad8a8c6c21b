package prepared

// MoveTo moves the session's statements to the store of another bucket. The handles
// keep their numbers. r is the pending request, whose plan must have ended. If the
// store is full, MoveTo returns false and changes nothing.
func (h *Handles) MoveTo(to *Store, r *Request) bool {
	if to == h.store {
		return true
	}
	moved := Handles{Server: h.Server, store: to, bound: h.bound, last: h.last}
	if h.detail != nil {
		moved.ensureDetail().cursors = h.detail.cursors
	}
	copies := make(map[*Statement]*Statement, len(h.held))
	for _, held := range h.held {
		old := held.stmt
		st := to.intern(Text{UTF16: old.Params, Null: old.noParams}, Text{UTF16: old.Text}, old.prepareForm, moved.bytes())
		if st == nil {
			moved.Reset()
			return false
		}
		held.stmt = st
		copies[old] = st
		moved.insert(held)
	}
	h.Reset()
	*h = moved
	for i := range r.Len() {
		if c := r.At(i); c.stmt != nil {
			c.stmt = copies[c.stmt]
		}
	}
	return true
}
