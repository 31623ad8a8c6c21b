package statement

// maxPins limits the pins that one client can make the node store. Only a client with a backend has
// pins, so the connection limit bounds their total.
//
// Before the limit applies, pins of dropped objects are merged, and uncertain pins are probed.
const maxPins = 1024

// maxUncertainPins is how many uncertain pins cause a probe query even if another pin will remain.
const maxUncertainPins = 100

// tooManyPins names the single pin that replaces all pins beyond maxPins.
const tooManyPins = "too many pins"

// overflowPin returns the pin that stands for state with reason r when the list is full.
func overflowPin(r Reason) (_ Reason, name string) {
	switch {
	case r == AppLock:
		return r, "" // counted like any lock whose name is unknown
	case r.survivesReset(): // keep a reason that requires closing the connection
		return r, tooManyPins
	}
	return NotUnderstood, tooManyPins
}

// makeRoom reports whether another pin fits. If the list is full, it first merges the pins of the objects
// that the open transaction has dropped. A commit ends the merged pin. So does a full rollback, if the
// transaction has also created all of those objects.
func (st *State) makeRoom() bool {
	if len(st.pins) < maxPins {
		return true
	}
	merged := Pin{Reason: TempTable, Name: tooManyPins, count: 1, dropped: true, inTran: true}
	found := st.drop(func(p *Pin) bool {
		if p.dropped {
			merged.inTran = merged.inTran && p.inTran
			merged.Digest = p.Digest
			merged.Since = p.Since
		}
		return p.dropped
	})
	if found {
		st.pins = append(st.pins, merged)
	}
	return len(st.pins) < maxPins
}

// hasManyUncertainPins reports whether uncertain pins should be probed before they fill the list.
func (st *State) hasManyUncertainPins() bool {
	if len(st.pins) < maxUncertainPins || st.Impersonating() {
		return false
	}
	n := 0
	for i := range st.pins {
		if st.pins[i].endedCondition() != "" {
			n++
		}
	}
	return n >= maxUncertainPins
}
