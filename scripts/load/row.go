package load

import (
	"slices"
	"time"
)

// lateWrite is how long an unacknowledged write may still take effect after a later write, because
// the server may not have dropped its connection yet.
const lateWrite = 10 * time.Second

// rowValue tracks the possible values of a client's row. The zero value accepts the first value
// that is read.
type rowValue struct {
	known bool
	value int64           // value of the last acknowledged write
	maybe []possibleValue // unacknowledged writes
}

// possibleValue is the value of an unacknowledged write.
type possibleValue struct {
	value int64
	until time.Time // when the value stops being possible; zero until a later write is acknowledged
}

// recordAcknowledged records an acknowledged write.
func (r *rowValue) recordAcknowledged(v int64, now time.Time) {
	r.known, r.value = true, v
	r.maybe = slices.DeleteFunc(r.maybe, func(d possibleValue) bool { return !d.until.IsZero() && now.After(d.until) })
	for i := range r.maybe {
		if r.maybe[i].until.IsZero() {
			r.maybe[i].until = now.Add(lateWrite)
		}
	}
}

// maxPossible limits the unacknowledged writes that are tracked.
const maxPossible = 1000

// recordUnacknowledged records an unacknowledged write.
func (r *rowValue) recordUnacknowledged(v int64) {
	if len(r.maybe) == maxPossible {
		r.maybe = slices.Delete(r.maybe, 0, 1)
	}
	r.maybe = append(r.maybe, possibleValue{value: v})
}

// isPossible reports whether the row may have the value that was read.
func (r *rowValue) isPossible(got int64) bool {
	if !r.known {
		r.known, r.value = true, got
		return true
	}
	return r.value == got || slices.ContainsFunc(r.maybe, func(d possibleValue) bool { return d.value == got })
}
