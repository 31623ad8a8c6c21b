package statement

import (
	"strings"
	"time"
)

// A server handle pins its client until it is freed. Handles can be far more numerous than maxPins, so
// one pin stands for a set of them, and ends when the last of them is freed.

const (
	maxNamedCursors = 16      // a client with this many pins gets one pin for all further cursors
	maxHandles      = 1 << 16 // per pin; beyond it, only a reset ends the pin

	moreCursorsPin = "API cursors"
)

// handleSet holds the handles of a pin, by handleName, which is also the name in the event that frees a
// handle.
type handleSet struct{ names map[string]struct{} }

// handleName returns the pin name for an API cursor, or else for a prepared one. Handle 0 is not known yet.
func handleName(r Reason, handle int32) string {
	name := "prepared cursor"
	if r == Cursor {
		name = "API cursor"
	}
	if handle == 0 {
		return name
	}
	return name + " " + itoa(int64(handle))
}

func cursorName(handle int32) string { return handleName(Cursor, handle) }

// HoldHandle pins the client while it holds a server handle. r is Cursor or Prepared. why names the
// pin of a prepared statement.
func (st *State) HoldHandle(r Reason, handle int32, why, digest string, now time.Time) {
	name := handleName(r, handle)
	switch {
	case r != Cursor:
	case len(st.pins) < maxNamedCursors:
		why = name
	default:
		why = moreCursorsPin
	}
	p := st.pin(r, why, digest, now)
	if p.Reason != r {
		return // the list is full, and p is the overflow pin
	}
	if p.handles == nil {
		p.handles = &handleSet{map[string]struct{}{}}
	}
	if len(p.handles.names) >= maxHandles {
		name = tooManyPins
	}
	p.handles.names[name] = struct{}{}
}

// FreeHandle is the reverse of HoldHandle. For cursors, handle -1 frees all.
func (st *State) FreeHandle(r Reason, handle int32) { st.freeHandle(r, handleName(r, handle)) }

func (st *State) freeHandle(r Reason, name string) {
	if r != Cursor && r != Prepared {
		return
	}
	all := name == cursorName(-1)
	st.drop(func(p *Pin) bool {
		switch {
		case p.Reason != r:
			return false
		case p.handles == nil:
			return all && strings.HasPrefix(p.Name, cursorName(0))
		}
		delete(p.handles.names, name)
		return all || len(p.handles.names) == 0
	})
}
