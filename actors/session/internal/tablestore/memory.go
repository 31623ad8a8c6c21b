// Package tablestore holds what a node's clients share for saved tables: the memory budget for their copies, and the
// results of self-checks. It does no I/O.
package tablestore

import "sync/atomic"

// Memory is a node's budget for saved tables, including saves in progress. It is safe for concurrent use. The zero value
// has no room.
type Memory struct {
	limit, used atomic.Int64
	copies      atomic.Uint64
}

// SetLimit sets the budget in bytes. A lower limit discards nothing, and only prevents further saves.
func (m *Memory) SetLimit(bytes int64) { m.limit.Store(bytes) }

// HasRoom reports whether a save is worth starting.
func (m *Memory) HasRoom() bool { return m.used.Load() < m.limit.Load() }

// NewCopyID returns a number that no other copy of this process has. It is never 0.
func (m *Memory) NewCopyID() uint64 { return m.copies.Add(1) }

// largeCopy is the size above which a copy must leave a quarter of the budget free. Otherwise a few clients with large
// tables could pin all others.
const largeCopy = 1 << 20

// Reservation is the part of a Memory that one client uses. It belongs to one goroutine at a time.
type Reservation struct {
	memory *Memory
	bytes  int64
}

// Reserve returns an empty Reservation.
func (m *Memory) Reserve() Reservation { return Reservation{memory: m} }

// Bytes returns the size of the reservation.
func (r *Reservation) Bytes() int64 { return r.bytes }

// Resize records that the client now uses this many bytes. If they do not fit, it returns false, and the caller must soon
// discard its data and call Free.
func (r *Reservation) Resize(bytes int64) (fits bool) {
	used, limit := r.memory.used.Add(bytes-r.bytes), r.memory.limit.Load()
	r.bytes = bytes
	if bytes > largeCopy {
		limit -= limit / 4
	}
	return used <= limit
}

// Free returns the memory. It does nothing for the zero Reservation.
func (r *Reservation) Free() {
	if r.memory != nil {
		r.Resize(0)
	}
}
