package statement

import (
	"cmp"
	"slices"
)

// maxCount limits the acquisitions or releases of one name that a module counts. Beyond the limit
// the count is unknown, so only a probe query or a reset can end the pin.
const maxCount = 4

// overflowPinName names the pin that replaces state beyond a summary's size limit.
const overflowPinName = "more session state than is tracked"

// stateKey identifies a piece of session state.
type stateKey struct {
	reason Reason
	name   string
}

// change is the net effect of some code on one piece of session state, such as one table or lock. It
// has two steps. First the code releases state that existed before it ran (ends, mayEnd). Then it
// creates state that remains afterwards (acquisitions).
type change struct {
	stateKey
	ends         int  // number of releases of existing state that are certain to run
	mayEnd       bool // the code may end existing state
	all          bool // the code runs CLOSE ALL SYMMETRIC KEYS; see closedByAll
	anyCase      bool // the code also ends state whose name differs only in case
	transient    bool // the code creates and ends the state, so it remains only after an error
	several      bool // an error may leave more than one acquisition of the transient state
	acquisitions int  // upper bound on the acquisitions that are not released
	cond         bool // the acquisitions might not happen
	optional     bool // every acquisition is optional; see event
	uncounted    bool // there may be more acquisitions than counted
	cannotProbe  bool // the state is a lock that APPLOCK_MODE cannot report; see getAppLock
}

// noteAcquisition updates c.several before event e is added to c.
func (c *change) noteAcquisition(e *event) {
	takenBefore := c.several || c.transient || c.acquisitions > 0
	c.several = c.reason.counted() && (takenBefore || e.repeats > 0 || e.uncounted)
}

// leftOnlyByError reports whether an error may leave state that c.acquisitions does not cover.
func (c *change) leftOnlyByError() bool {
	return c.transient && (c.acquisitions == 0 || c.several && !c.uncounted)
}

// summary folds events into one change per reason and name.
type summary struct {
	changes []change
	index   map[stateKey]int
	// mayRollBack means that a rollback may restore a table that the code
	// created and dropped.
	mayRollBack bool
}

// summarize returns the net effect of a text's events. The second argument holds the text's Effects.
func summarize(events []event, effects Effects) []change {
	s := summary{mayRollBack: effects&(Begins|Commits|RollsBack|Saves) != 0}
	for i := range events {
		s.add(&events[i])
	}
	return s.changes
}

func (s *summary) changeFor(k stateKey) *change {
	i, ok := s.index[k]
	if !ok {
		if s.index == nil {
			s.index = map[stateKey]int{}
		}
		i, s.index[k] = len(s.changes), len(s.changes)
		s.changes = append(s.changes, change{stateKey: k})
	}
	return &s.changes[i]
}

// changeEndedBy returns the entry for the state that event e releases. It prefers state that the code
// itself has created, and matches names much as State.pinEndedBy does. If there is no entry, it adds
// one.
func (s *summary) changeEndedBy(e *event) *change {
	k := stateKey{e.reason, e.name}
	if i, ok := s.index[k]; ok && s.changes[i].acquisitions > 0 {
		return &s.changes[i]
	}
	for i := range s.changes {
		c := &s.changes[i]
		mayMatch := !e.exact && equalFold(c.name, e.name) || e.reason == AppLock && c.name == ""
		if c.reason == e.reason && c.acquisitions > 0 && mayMatch {
			return c
		}
	}
	return s.changeFor(k)
}

func (s *summary) add(e *event) {
	switch e.kind {
	case pinMade, pinWithStatus:
		c := s.changeFor(stateKey{e.reason, e.name})
		c.noteAcquisition(e)
		c.optional = e.optional && (c.optional || c.acquisitions == 0)
		c.acquisitions += 1 + e.repeats
		c.cond, c.uncounted = c.cond || e.cond || e.kind == pinWithStatus, c.uncounted || e.uncounted
		c.cannotProbe = c.cannotProbe || !e.inCurrentDB
	case pinTransient, keySet:
		c := s.changeFor(stateKey{e.reason, e.name})
		c.noteAcquisition(e)
		c.transient, c.cannotProbe = true, c.cannotProbe || !e.inCurrentDB
	case pinUndone:
		s.release(s.changeFor(stateKey{e.reason, e.name}), 1)
	case pinEnded:
		s.end(s.changeEndedBy(e), e)
	case pinMayHaveEnded:
		c := s.changeEndedBy(e)
		c.mayEnd = true
		c.anyCase = c.anyCase || !e.exact
		c.cond = c.acquisitions > 0
	case pinsAllEnded:
		for i := range s.changes {
			if c := &s.changes[i]; c.reason == e.reason && closedByAll(c.name) {
				s.release(c, c.acquisitions)
			}
		}
		c := s.changeFor(stateKey{reason: e.reason})
		c.all, c.ends = true, 1
	case transactionRolledBack: // State.TransactionDone handles the effects of a rollback
	}
}

// end updates c for event e, which ends session state and is certain to have run.
func (s *summary) end(c *change, e *event) {
	c.anyCase = c.anyCase || !e.exact
	switch {
	case !c.reason.counted():
		c.ends = 1
		s.release(c, c.acquisitions)
	case c.acquisitions == 0 && s.mayHaveTaken(c.stateKey):
		c.mayEnd = true
	case c.acquisitions == 0:
		c.ends++
	case c.uncounted:
		c.cond = true
	default:
		c.mayEnd = c.mayEnd || c.cond // if the code did not acquire the state, an earlier acquisition is released
		s.release(c, 1)
	}
}

// mayHaveTaken reports whether k is a lock that the code may hold under another name. Its release
// then need not end a lock that existed before.
func (s *summary) mayHaveTaken(k stateKey) bool {
	vague := func(k stateKey) bool { return k.name == "" || k.hasLockParameter() }
	return k.reason == AppLock && slices.ContainsFunc(s.changes, func(c change) bool {
		return c.reason == AppLock && c.acquisitions > 0 && (vague(k) || vague(c.stateKey))
	})
}

// release subtracts n from c.acquisitions, and marks the state as transient. If a rollback may restore
// the dropped table, the acquisitions stay and become conditional instead.
func (s *summary) release(c *change, n int) {
	if c.acquisitions == 0 {
		return
	}
	c.transient, c.cond = true, true
	if c.stateKey == (stateKey{reason: AppLock}) { // any lock may have been released, so none can be probed
		for i := range s.changes {
			other := &s.changes[i]
			other.cannotProbe = other.cannotProbe || other.acquisitions > 0
		}
	}
	if c.reason.transactional() && s.mayRollBack {
		return
	}
	c.acquisitions -= n
	if c.acquisitions == 0 {
		c.cond = false
		c.optional = false
		c.uncounted = false
	}
}

// limitChanges shortens the list to about limit entries, and sorts it by reason and name.
//
// If the list is too long, one catch-all entry with the given reason replaces all transient state.
// That entry pins only after an error. Entries that only release state are dropped, which at worst
// keeps a pin longer. If the list is still too long, the catch-all entry replaces lasting state too,
// and always pins.
//
// A catch-all entry from an earlier call absorbs new changes in the same way, even in a short list.
func limitChanges(changes []change, limit int, overflow Reason) []change {
	over := change{stateKey: stateKey{overflow, overflowPinName}, cannotProbe: true}
	held := 0
	for i := range changes {
		if c := &changes[i]; c.stateKey == over.stateKey {
			over.acquisitions, over.transient = min(c.acquisitions, 1), true
		} else if c.acquisitions > 0 {
			held++
		}
	}
	if held > limit {
		over.acquisitions = 1
	}
	over.transient = over.transient || len(changes) > limit
	if over.transient {
		changes = replaceCovered(changes, over)
	}
	slices.SortFunc(changes, func(a, b change) int {
		return cmp.Or(cmp.Compare(a.reason, b.reason), cmp.Compare(a.name, b.name))
	})
	return changes
}

// replaceCovered appends the catch-all entry, and removes the changes that the entry stands for.
// Lasting state is removed only if over.acquisitions is not 0. State that survives a reset gets a
// separate catch-all entry for each reason, so that the connection is still closed.
func replaceCovered(changes []change, over change) []change {
	var kept summary
	for _, c := range changes {
		switch {
		case c.stateKey == over.stateKey:
		case c.reason.survivesReset() && c.name != overflowPinName && c.acquisitions > 0 && over.acquisitions == 0:
			*kept.changeFor(c.stateKey) = c
		case c.reason.survivesReset() && (c.acquisitions > 0 || c.transient):
			k := kept.changeFor(stateKey{c.reason, overflowPinName})
			k.acquisitions = max(k.acquisitions, min(c.acquisitions, 1))
			k.transient = true
			k.cannotProbe = true
		case c.acquisitions > 0 && over.acquisitions == 0:
			*kept.changeFor(c.stateKey) = c
		}
	}
	return append(kept.changes, over)
}

// expand converts changes back into equivalent events, and calls emit for each.
func expand(changes []change, emit func(event)) {
	for i := range changes {
		c := &changes[i]
		e := event{kind: pinEnded, reason: c.reason, name: c.name, exact: !c.anyCase}
		if c.all {
			e.kind = pinsAllEnded
		}
		for range min(c.ends, maxCount) {
			emit(e)
		}
		e.kind = pinMayHaveEnded
		if c.mayEnd || c.ends > maxCount {
			emit(e)
		}
	}
	for i := range changes {
		c := &changes[i]
		e := event{kind: pinTransient, reason: c.reason, name: c.name, inCurrentDB: !c.cannotProbe, tran: tranUnclear}
		if made := e; c.acquisitions > 0 {
			made.kind = pinMade
			made.repeats = c.acquisitions - 1
			made.cond = c.cond
			made.optional = c.optional
			made.uncounted = c.uncounted
			made.loose = c.uncounted && c.reason.counted()
			emit(made)
		}
		e.uncounted = c.several
		if c.leftOnlyByError() {
			emit(e)
		}
	}
}
