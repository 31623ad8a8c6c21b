package load

import (
	"slices"
	"time"
)

// lateWriteWindow is how long an unacknowledged write may still overwrite a later, acknowledged
// write. The earlier write can still be running on a connection that the server has not dropped
// yet.
const lateWriteWindow = 10 * time.Second

// rowValue tracks the possible values of a client's row. The zero value accepts the first value
// that is read.
type rowValue struct {
	known          bool
	value          int64           // value of the last acknowledged write
	unacknowledged []possibleValue // unacknowledged writes
}

// possibleValue is the value of an unacknowledged write.
type possibleValue struct {
	value int64
	until time.Time // when the value stops being possible; zero until a later write is acknowledged
}

// recordAcknowledged makes v the row's expected value, after the server has confirmed the write. It
// starts lateWriteWindow for earlier unacknowledged writes, and forgets those whose window has
// passed.
func (r *rowValue) recordAcknowledged(v int64, now time.Time) {
	r.known, r.value = true, v
	r.unacknowledged = slices.DeleteFunc(r.unacknowledged, func(d possibleValue) bool { return !d.until.IsZero() && now.After(d.until) })
	for i := range r.unacknowledged {
		if r.unacknowledged[i].until.IsZero() {
			r.unacknowledged[i].until = now.Add(lateWriteWindow)
		}
	}
}

// maxPossible limits the unacknowledged writes that are tracked.
const maxPossible = 1000

// recordUnacknowledged records an unacknowledged write.
func (r *rowValue) recordUnacknowledged(v int64) {
	if len(r.unacknowledged) == maxPossible {
		r.unacknowledged = slices.Delete(r.unacknowledged, 0, 1)
	}
	r.unacknowledged = append(r.unacknowledged, possibleValue{value: v})
}

// isPossible reports whether got is the row's expected value or the value of an unacknowledged
// write. If no value is known yet, isPossible stores got as the expected value and returns true.
func (r *rowValue) isPossible(got int64) bool {
	if !r.known {
		r.known, r.value = true, got
		return true
	}
	return r.value == got || slices.ContainsFunc(r.unacknowledged, func(d possibleValue) bool { return d.value == got })
}
