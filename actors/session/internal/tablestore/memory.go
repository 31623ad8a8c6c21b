// Package tablestore holds what a node's clients share for saved tables: the memory budget for their copies, and the
// results of self-checks. It does no I/O.
package tablestore

import (
	"sync"
	"sync/atomic"
)

// Memory is a node's budget for saved tables, including saves in progress. It is safe for concurrent use. The zero value
// has no room.
type Memory struct {
	mu          sync.Mutex
	limit, used int64
	working     int64 // the part of used that saves in progress have
	large       int64 // the part of working that saves above largeCopy have
	copies      atomic.Uint64
}

// SetLimit sets the budget in bytes. A lower limit discards nothing, and only prevents further saves.
func (m *Memory) SetLimit(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.limit = bytes
}

// HasRoom reports whether a save is worth starting, now or after those in progress.
func (m *Memory) HasRoom() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used-m.working < m.limit
}

// NewCopyID returns a number that no other copy of this process has. It is never 0.
func (m *Memory) NewCopyID() uint64 { return m.copies.Add(1) }

// largeCopy is the size above which a copy must leave a quarter of the budget free. Otherwise a few clients with large
// tables could pin all others.
const largeCopy = 1 << 20

// limitFor returns how much of the budget may be in use with a reservation of the given size.
func (m *Memory) limitFor(bytes int64) int64 {
	if bytes > largeCopy {
		return m.limit - m.limit/4
	}
	return m.limit
}

// Reservation is the part of a Memory that one client uses. It belongs to one goroutine at a time.
type Reservation struct {
	memory  *Memory
	bytes   int64
	working bool // the bytes are those of a save in progress
}

// Reserve returns an empty Reservation.
func (m *Memory) Reserve() Reservation { return Reservation{memory: m} }

// Adopt reserves memory for a copy from another process, if it fits. Large copies may fill the budget, because the clients
// arrive in another order than they were saved in.
func (m *Memory) Adopt(bytes int64) (r Reservation, fits bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.used+bytes > m.limit {
		return r, false
	}
	r.memory = m
	r.set(bytes, false)
	return r, true
}

// Bytes returns the size of the reservation.
func (r *Reservation) Bytes() int64 { return r.bytes }

// Admission is the result of Work.
type Admission uint8

// The admissions.
const (
	Admitted Admission = iota
	Later              // the bytes fit once other saves have ended
	NoRoom
)

// Work raises the reservation of a save in progress to the given size, if that is Admitted. Large saves begin only while
// they have a quarter of the budget between them, or one at a time. More would only slow each other down until all time out.
func (r *Reservation) Work(bytes int64) Admission {
	if bytes <= r.bytes {
		return Admitted
	}
	m := r.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	becomesLarge := bytes > largeCopy && r.bytes <= largeCopy
	switch limit := m.limitFor(bytes); {
	case m.used-m.working+bytes > limit:
		return NoRoom
	case m.used-r.bytes+bytes > limit, becomesLarge && m.large > 0 && m.large+bytes > m.limit/4:
		return Later
	}
	r.set(bytes, true)
	return Admitted
}

// Resize records that the client now has a copy of this many bytes. If they do not fit, it returns false, and the caller
// must soon discard its data and call Free.
func (r *Reservation) Resize(bytes int64) (fits bool) {
	m := r.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	shrinks := r.working && bytes <= r.bytes
	r.set(bytes, false)
	return shrinks || m.used <= m.limitFor(bytes)
}

// set must be called with Memory.mu held.
func (r *Reservation) set(bytes int64, working bool) {
	r.count(-r.bytes)
	r.bytes, r.working = bytes, working
	r.count(bytes)
}

func (r *Reservation) count(delta int64) {
	m := r.memory
	m.used += delta
	if r.working {
		m.working += delta
	}
	if r.working && r.bytes > largeCopy {
		m.large += delta
	}
}

// Free returns the memory. It does nothing for the zero Reservation.
func (r *Reservation) Free() {
	if r.memory != nil {
		r.Resize(0)
	}
}
