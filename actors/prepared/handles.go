package prepared

import (
	"cmp"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// firstHandle is below every handle that the node issues (see BeginAt). SQL Server
// numbers a connection's prepared statements from 1, cursors from about 180 million,
// and prepared cursors from 1 << 30. So if one of the node's handles reaches a server
// untranslated, in batch text or in an unparsed request, it is unknown there and cannot
// run another statement. In a pinned session, the node's handles and server handles
// never collide.
const firstHandle = 1 << 29

// firstCursor is the server's first handle for prepared cursors.
const firstCursor = 1 << 30

// Handles maps the handles that one session's client holds to their statements. Handles
// increase and are never reused, so a stale one is always unknown. It is not safe for
// concurrent use, and must not be copied after first use.
type Handles struct {
	// Server is the server name to put in locally generated errors.
	Server string

	store *Store
	held  []heldHandle // sorted by number
	bound binding      // the database and SET options of the current request
	last  int32        // the last handle issued, minus firstHandle

	cursors map[int32]tds.Columns // columns of open and prepared cursors, by handle
}

type heldHandle struct {
	number int32
	stmt   *Statement
	bound  binding
}

// NewHandles returns the handles of a new session, which has none. It
// allocates nothing.
func (s *Store) NewHandles() Handles { return Handles{store: s} }

// Elsewhere is the number of possible starting offsets for a session's handles; see
// BeginAt.
const Elsewhere = firstHandle / 2

// BeginAt sets the offset at which a new session's handles start. It must be less than
// the constant Elsewhere. A client that recovers its session after a lost connection
// may still hold old handles, which must not refer to statements of the new session.
func (h *Handles) BeginAt(place int32) { h.last = place }

// Len is the number of handles.
func (h *Handles) Len() int { return len(h.held) }

// Reset frees all handles, as a connection reset does. Any plan in progress must be
// ended first.
func (h *Handles) Reset() {
	for _, held := range h.held {
		h.store.release(held.stmt)
	}
	h.held, h.cursors = nil, nil
}

// Close drops all handles at the end of the session.
func (h *Handles) Close() { h.Reset() }

// full reports whether the session has reached its handle limit or run out of numbers.
func (h *Handles) full() bool {
	return len(h.held) >= h.store.limits.Handles || h.last >= firstHandle-1
}

// add issues a handle for a statement, and takes over the caller's reference.
func (h *Handles) add(st *Statement) int32 {
	h.last++
	n := firstHandle + h.last
	h.held = append(h.held, heldHandle{n, st, h.bound})
	return n
}

func (h *Handles) find(n int32) (i int, ok bool) {
	if len(h.held) == 0 {
		return 0, false
	}
	return slices.BinarySearchFunc(h.held, n, func(a heldHandle, n int32) int { return cmp.Compare(a.number, n) })
}

// statement returns the statement with handle n, or nil if there is none.
func (h *Handles) statement(n int32) *Statement {
	if i, ok := h.find(n); ok {
		return h.held[i].stmt
	}
	return nil
}

// drop frees handle n and reports whether it existed.
func (h *Handles) drop(n int32) bool {
	i, ok := h.find(n)
	if !ok {
		return false
	}
	h.store.release(h.held[i].stmt)
	delete(h.cursors, n)
	if len(h.cursors) == 0 {
		h.cursors = nil
	}
	if h.held = slices.Delete(h.held, i, i+1); len(h.held) == 0 {
		h.held = nil
	}
	return true
}
