package prepared

import (
	"cmp"
	"slices"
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

// unchargedHandles is the number of handles that a session may hold without counting toward Limits.Bytes.
// Beyond that number, a statement that the session already has gets the same handle again, because some
// drivers never free theirs. Each further handle counts as handleBytes.
const (
	unchargedHandles = 4096
	handleBytes      = 64
)

// Handles maps the handles that one session's client holds to their statements. Handles
// increase, and a freed one is never issued again, so it is always unknown. It is not safe for
// concurrent use, and must not be copied after first use.
type Handles struct {
	// Server is the server name to put in locally generated errors.
	Server string

	store *Store
	held  []heldHandle // sorted by number
	bound binding      // the database and SET options of the current request
	last  int32        // the last handle issued, minus firstHandle; or serverNumbers

	detail *handleDetail // nil while the session has neither handles nor cursors
}

// serverNumbers is the value of Handles.last after UseServerNumbers.
const serverNumbers = -1

// handleDetail is the part of Handles that most idle clients do not need.
type handleDetail struct {
	uses    map[boundStatement]statementUse
	bytes   int // total size of the statements in uses
	cursors cursorColumns
}

func (h *Handles) ensureDetail() *handleDetail {
	if h.detail == nil {
		h.detail = &handleDetail{uses: map[boundStatement]statementUse{}}
	}
	return h.detail
}

func (h *Handles) freeIfEmpty() {
	if len(h.held) > 0 || h.detail == nil {
		return
	}
	h.held = nil
	if len(h.detail.cursors.byHandle) == 0 {
		h.detail = nil
	}
}

// bytes returns the total size of the session's distinct statements.
func (h *Handles) bytes() int {
	if h.detail == nil {
		return 0
	}
	return h.detail.bytes
}

type heldHandle struct {
	number int32
	bound  binding
	stmt   *Statement
	copies int // how many more times the client has received this number
}

type boundStatement struct {
	stmt  *Statement
	bound binding
}

// statementUse describes a session's handles for one statement.
type statementUse struct {
	handles int32
	latest  int32 // the handle issued last, which may have been freed
}

// UseServerNumbers makes each new handle equal to the server's. It is for a caller that only
// observes a session, and whose client therefore gets responses unchanged. It replaces BeginAt.
func (h *Handles) UseServerNumbers() { h.last = serverNumbers }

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
	if n := h.chargedHandles(); n > 0 {
		h.store.chargeHandles(-n)
	}
	h.held = nil
	h.detail = nil
}

// Close drops all handles at the end of the session.
func (h *Handles) Close() { h.Reset() }

// chargedHandles returns the number of handles that count toward Limits.Bytes.
func (h *Handles) chargedHandles() int { return max(len(h.held)-unchargedHandles, 0) }

// hasRoom reports whether a handle can be issued for st, in addition to the pending handles that the
// request already expects.
func (h *Handles) hasRoom(st *Statement, pending int) bool {
	if h.reusableHandle(st) != nil {
		return true
	}
	n := len(h.held) + pending
	return n < h.store.limits.Handles && int(h.last)+pending < firstHandle-1 && (n < unchargedHandles || !h.store.onlyReserveLeft())
}

// reusableHandle returns the handle to issue again for st, or nil if st needs a new one.
func (h *Handles) reusableHandle(st *Statement) *heldHandle {
	if len(h.held) < unchargedHandles || h.last == serverNumbers {
		return nil
	}
	if i, ok := h.find(h.detail.uses[boundStatement{st, h.bound}].latest); ok {
		return &h.held[i]
	}
	return nil
}

// issue issues a handle for a statement that has the given server handle. It takes over the caller's
// reference.
func (h *Handles) issue(st *Statement, real int32) int32 {
	if held := h.reusableHandle(st); held != nil {
		held.copies++
		h.store.release(st)
		return held.number
	}
	n := real
	if h.last != serverNumbers {
		h.last++
		n = firstHandle + h.last
	}
	h.insert(heldHandle{number: n, bound: h.bound, stmt: st})
	return n
}

// insert stores a handle after any with the same number: a server may return the number that the
// same call frees.
func (h *Handles) insert(held heldHandle) {
	i := len(h.held)
	for i > 0 && h.held[i-1].number > held.number {
		i--
	}
	h.held = slices.Insert(h.held, i, held)
	if h.chargedHandles() > 0 {
		h.store.chargeHandles(1)
	}
	k := boundStatement{held.stmt, held.bound}
	others := h.ensureDetail().uses[k].handles
	if others == 0 {
		h.detail.bytes += held.stmt.size()
	}
	h.detail.uses[k] = statementUse{others + 1, held.number}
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
	if h.held[i].copies > 0 {
		h.held[i].copies--
		return true
	}
	h.forgetColumns(n)
	h.remove(i)
	return true
}

// remove is the reverse of insert.
func (h *Handles) remove(i int) {
	k := boundStatement{h.held[i].stmt, h.held[i].bound}
	use := h.detail.uses[k]
	use.handles--
	h.detail.uses[k] = use
	if use.handles == 0 {
		delete(h.detail.uses, k)
		h.detail.bytes -= k.stmt.size()
	}
	h.store.release(k.stmt)
	if h.chargedHandles() > 0 {
		h.store.chargeHandles(-1)
	}
	h.held = slices.Delete(h.held, i, i+1)
	h.freeIfEmpty()
}
