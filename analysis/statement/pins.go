package statement

import "time"

// Pin is one reason why a client must keep its backend.
type Pin struct {
	Reason Reason
	Name   string // the table, cursor, lock or option; may be ""
	Digest string // digest of the statement that created the pin
	Since  time.Time

	unread    *Reference // for an unread-code pin, the code that must be read; otherwise nil
	handles   *handleSet // the server handles that the pin stands for, if any; see handlepins.go
	count     int
	uncounted bool // created an unknown number of times, so releases cannot be counted
	inTran    bool // created in the open transaction, so a rollback ends it
	dropped   bool // dropped in a transaction that is still open
	// mayBeInTran means that the state may have been created in a transaction.
	mayBeInTran    bool
	uncertain      bool // the state may not exist, so the query from State.Question checks for it
	ended          bool // a probe query showed that the state has ended
	probed         bool // a probe query has tried to read the context value, and the pin remains
	plainArguments bool // for an unread-code pin, no call had an argument that may be code
	inCurrentDB    bool // a lock that APPLOCK_MODE can check in the current database
	firm           bool // only Release ends the pin
	tableObstacle  TableObstacle
	// principals lists the names that an ExecuteAs pin may stand for, as SQL literals that each follow ", ".
	principals string
}

// Dropped reports whether the open transaction has dropped the pin's object, so that only a rollback could
// bring it back.
func (p Pin) Dropped() bool { return p.dropped }

// Pin adds a pin, or increments its count.
func (st *State) Pin(r Reason, name, digest string, now time.Time) { st.pin(r, name, digest, now) }

func (st *State) pin(r Reason, name, digest string, now time.Time) *Pin {
	if i := st.find(r, name, true); i >= 0 {
		st.pins[i].dropped = false
		st.pins[i].count++
		return &st.pins[i]
	}
	if !st.makeRoom() {
		r, name = overflowPin(r)
		if i := st.find(r, name, true); i >= 0 {
			st.pins[i].count++
			return &st.pins[i]
		}
	}
	st.pins = append(st.pins, Pin{Reason: r, Name: name, Digest: digest, Since: now, count: 1})
	return &st.pins[len(st.pins)-1]
}

// Release ends a pin by its exact name, for example after a bulk load.
func (st *State) Release(r Reason, name string) {
	st.release(&event{kind: pinEnded, reason: r, name: name, exact: true})
}

func (st *State) release(e *event) {
	if e.kind == pinsAllEnded {
		st.drop(func(p *Pin) bool { return p.Reason == e.reason && closedByAll(p.Name) })
		return
	}
	st.freeHandle(e.reason, e.name)
	i := st.pinEndedBy(e)
	if i < 0 {
		return
	}
	p := &st.pins[i]
	if p.Reason == AppLock && (p.Name != e.name || e.name == "") {
		st.distrustLockNames()
	}
	if p.Reason.counted() && (p.uncounted || p.count > 1) {
		p.count, p.uncertain = max(p.count-1, 1), true // the state may remain: the count is an upper bound at best
		return
	}
	st.drop(func(q *Pin) bool { return q == p })
}

// distrustLockNames stops probes for the current locks. It is needed once a release may have been
// counted for the wrong lock: a pin may then stand for a lock of another name.
func (st *State) distrustLockNames() {
	for i := range st.pins {
		if p := &st.pins[i]; p.Reason == AppLock || p.unread != nil {
			p.inCurrentDB = false
		}
	}
}

// pinEndedBy returns the index of the pin that event e ends, or -1.
//
// An application lock has the name "" if its real name is unknown. If no pin has e's name, an unknown
// name on either side matches any lock. The server has released one of the client's locks in any case.
func (st *State) pinEndedBy(e *event) int {
	if i := st.find(e.reason, e.name, e.exact); i >= 0 || e.reason != AppLock {
		return i
	}
	last := -1
	for i := range st.pins {
		if p := &st.pins[i]; p.Reason == AppLock && (e.name == "" || p.Name == "") {
			last = i
		}
	}
	return last
}

// find returns the index of a pin, or -1. Unless exact is set, it falls back to a case-insensitive
// match.
func (st *State) find(r Reason, name string, exact bool) int {
	folded := -1
	for i := range st.pins {
		p := &st.pins[i]
		switch {
		case p.Reason != r || p.unread != nil:
		case p.Name == name:
			return i
		case !exact && equalFold(p.Name, name):
			folded = i
		}
	}
	return folded
}

// TransactionDone updates the pins of temporary objects that were created or dropped in a transaction.
// A rollback may have undone the CREATE or DROP, so those pins stay and become uncertain. Without a
// rollback, a dropped object's pin ends once no transaction is open.
func (st *State) TransactionDone(rolledBack, stillOpen bool) {
	for i := range st.pins {
		p := &st.pins[i]
		if rolledBack {
			p.uncertain = p.uncertain || p.dropped || p.mayBeInTran
			p.dropped = false
		}
		p.inTran, p.mayBeInTran = p.inTran && stillOpen, p.mayBeInTran && stillOpen
	}
	if !stillOpen {
		st.drop(func(p *Pin) bool { return p.dropped })
	}
}

// dropRolledBackPins ends the pins that were created in a transaction that was fully
// rolled back.
func (st *State) dropRolledBackPins() {
	st.drop(func(p *Pin) bool { return p.inTran })
	for i := range st.pins {
		st.pins[i].dropped = false
	}
}

// Silence drops the pins with the given reasons, and reports whether there
// were any.
func (st *State) Silence(s ReasonSet) bool {
	return s != 0 && st.drop(func(p *Pin) bool { return s.Has(p.Reason) })
}

// Lasting reports whether a pin survives a connection reset. The connection
// must then be closed when the client disconnects.
func (st *State) Lasting() bool {
	for i := range st.pins {
		if st.pins[i].Reason.survivesReset() {
			return true
		}
	}
	return false
}

// drop removes the pins that match the predicate, and reports whether there were any. It frees the
// slice when no pins remain.
func (st *State) drop(gone func(*Pin) bool) bool {
	kept := 0
	for i := range st.pins {
		if gone(&st.pins[i]) {
			continue
		}
		if kept != i {
			st.pins[kept] = st.pins[i]
		}
		kept++
	}
	n := len(st.pins)
	if kept == 0 {
		st.pins = nil
	} else {
		clear(st.pins[kept:])
		st.pins = st.pins[:kept]
	}
	return kept < n
}
