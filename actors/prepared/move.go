package prepared

// MoveTo moves the session's statements to the store of another bucket. The handles
// keep their numbers. r is the pending request, whose plan must have ended. If the
// store is full, MoveTo returns false and changes nothing.
func (h *Handles) MoveTo(to *Store, r *Request) bool {
	if to == h.store {
		return true
	}
	moved := make([]heldHandle, 0, len(h.held))
	copies := make(map[*Statement]*Statement, len(h.held))
	for _, held := range h.held {
		old := held.stmt
		st := to.intern(Text{UTF16: old.Params, Null: old.noParams}, Text{UTF16: old.Text}, old.prepareForm)
		if st == nil {
			for _, m := range moved {
				to.release(m.stmt)
			}
			return false
		}
		held.stmt, copies[old] = st, st
		moved = append(moved, held)
	}
	for _, held := range h.held {
		h.store.release(held.stmt)
	}
	h.store, h.held = to, moved
	for i := range r.Len() {
		if c := r.At(i); c.stmt != nil {
			c.stmt = copies[c.stmt]
		}
	}
	return true
}
