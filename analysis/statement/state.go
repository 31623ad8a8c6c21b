package statement

import "time"

// State is a client's settings and pins. The zero value is a client that has
// just logged in. It is not safe for concurrent use.
type State struct {
	Settings Settings
	pins     []Pin
	// cursorTriggers summarizes the triggers that a write through one of the client's
	// API cursors may fire.
	cursorTriggers *Module
}

// Outcome holds the facts about a request that its response reported.
type Outcome struct {
	// Errors means that the response had an error or an attention, or was not
	// read to its end. It is then unknown how much of the request ran.
	Errors bool
	// NotCompiled means that the request had a syntax error, so none of it ran.
	// No other error proves that a statement did not run.
	NotCompiled bool
	// Wire means that the caller has filled in Database and Language from the response. Each holds the
	// value of the last ENVCHANGE token of its type (1 or 2), or "" if there was none. If Wire is
	// false, Apply takes both settings from the SQL text.
	Wire               bool
	Database, Language string
	// WasOpen and IsOpen report whether a transaction was open before and after
	// the request.
	WasOpen, IsOpen bool
	// MayBeOpen means that a transaction may be open although the server has sent no ENVCHANGE for it.
	// The caller queries the server, and then calls TransactionDone.
	MayBeOpen bool
	// RolledBack means that there was a rollback ENVCHANGE (type 10), or a transaction
	// manager request to roll back, even to a savepoint.
	RolledBack bool
	// ReturnStatus is the status of a procedure called by name, or 0 if there
	// was none.
	ReturnStatus int32
	// NoDocument means that a call of sp_xml_preparedocument failed.
	NoDocument bool
	Now        time.Time
}

// Pinned reports whether the client must keep its backend. It ignores
// transactions.
func (st *State) Pinned() bool { return len(st.pins) > 0 }

// Pins returns the pins; the slice is valid until the next call that changes st.
func (st *State) Pins() []Pin { return st.pins }

// Apply applies the effects of a request. v must have been analyzed with st.Settings.
func (st *State) Apply(v *Verdict, o Outcome) {
	if v.Harmless() && len(st.pins) == 0 {
		return
	}
	if o.NotCompiled {
		v = &Verdict{Settings: st.Settings}
	}
	if v.Effects&Resets != 0 && !o.Errors {
		st.Reset()
	}
	st.Settings = st.settingsAfter(v, o)
	st.useCursors(v, o)
	if v.setsContextKey {
		st.markContextUnprobed()
	}
	failed := -1
	if o.NoDocument {
		failed = v.onlyDocument()
	}
	for i := range v.events {
		if i != failed {
			st.applyEvent(&v.events[i], v, o)
		}
	}
	st.noteTableObstacles(v.tempdbEffects())
	for _, ref := range v.unread {
		st.pinUnread(ref, v, o)
	}
	if (v.varied | v.reported).Has(Database) {
		for i := range st.pins {
			st.pins[i].inCurrentDB = false
		}
		st.doubtCollations(v.Digest, o.Now)
	}
	const unsure = Begins | Commits | Unseen
	switch {
	case v.Effects&unsure == 0 && o.WasOpen && !o.IsOpen && o.RolledBack:
		st.dropRolledBackPins() // the response shows a full rollback, whatever the SQL text says
	case v.Effects&(unsure|RollsBack)&^Begins != 0:
		for i := range st.pins {
			st.pins[i].inTran = false // the pin's transaction may have ended, and another begun
		}
	}
	tran := o.involvesTransaction(v)
	mayHaveRolledBack := o.RolledBack || v.Effects&RollsBack != 0 || v.Effects&Unseen != 0 && tran
	st.TransactionDone(mayHaveRolledBack, o.IsOpen || o.MayBeOpen)
	st.syncOptionPins(v.Digest, o.Now)
}

// involvesTransaction reports whether any part of the request may have run in a transaction.
func (o *Outcome) involvesTransaction(v *Verdict) bool {
	return o.WasOpen || o.IsOpen || o.MayBeOpen || v.Effects&Transactions != 0
}

// settingsAfter returns the settings after a request.
func (st *State) settingsAfter(v *Verdict, o Outcome) Settings {
	s := v.Settings
	if o.Errors {
		varied := v.varied
		if v.Effects&Resets == 0 {
			varied &^= 1 << SessionKeys // each key is handled by its own event
		}
		s = st.Settings.Forget(varied)
	}
	if !o.Wire {
		return s
	}
	if v.reported.Has(Database) {
		name := o.Database
		if name == "" {
			name = st.Settings.database
		}
		s = s.WithDatabase(name)
	}
	if v.reported.Has(Language) {
		name := o.Language
		if name == "" {
			name = st.Settings.language
		}
		s = s.WithLanguage(name)
	}
	return s
}

func (st *State) applyEvent(e *event, v *Verdict, o Outcome) {
	wasTaken := e.kind == pinMade || e.kind == pinTransient || e.kind == pinUndone
	if e.reason == AppLock && e.name == "" && wasTaken {
		st.distrustLockNames() // the analysis may have paired this lock with the release of another
	}
	switch e.kind {
	case pinMade:
		st.addEventPin(e, v, o)
	case pinTransient, keySet:
		if o.Errors {
			st.addEventPin(e, v, o)
		}
	case pinWithStatus:
		if o.ReturnStatus >= 0 {
			st.addEventPin(e, v, o)
		}
	case pinUndone:
		if i := st.find(e.reason, e.name, true); i >= 0 && !o.Errors {
			if e.reason.transactional() && v.Effects&RollsBack != 0 {
				st.pins[i].uncertain = true // the rollback may have restored the object
			} else if st.pins[i].count--; st.pins[i].count <= 0 {
				p := &st.pins[i]
				st.drop(func(q *Pin) bool { return q == p })
			} else {
				st.pins[i].uncertain = true
			}
		}
	case pinEnded, pinsAllEnded, pinMayHaveEnded:
		tran := o.involvesTransaction(v)
		i := st.pinEndedBy(e)
		if i < 0 && e.reason.transactional() {
			if other := st.find(e.reason, e.name, false); other >= 0 {
				st.pins[other].uncertain = true // the collation decides whether the names are equal
			}
		}
		switch {
		case e.kind == pinMayHaveEnded || o.Errors:
			if e.name == "" { // it may have been any state of this kind
				st.markUncertain(e.reason)
			} else if i >= 0 {
				st.pins[i].uncertain = true
			}
		case !e.reason.transactional() || !tran:
			st.release(e)
		case i >= 0:
			st.pins[i].dropped = true
		}
		if e.reason == IdentityInsert { // another pin may name the same table differently
			st.markUncertain(IdentityInsert)
		}
	case transactionRolledBack:
		if !o.Errors && e.tran != tranUnclear {
			st.dropRolledBackPins()
		}
	}
}

// addEventPin adds the pin of an event.
func (st *State) addEventPin(e *event, v *Verdict, o Outcome) {
	p := st.pin(e.reason, e.name, v.Digest, o.Now)
	p.uncounted = p.uncounted || e.uncounted
	p.inCurrentDB = e.inCurrentDB && (p.count == 1 || p.inCurrentDB)
	isNew := p.count == 1
	p.count += e.repeats
	p.probed = false
	p.addPrincipal(e.principal)
	p.uncertain = p.uncertain || e.cond || o.Errors
	if !e.reason.transactional() {
		return
	}
	p.noteTempProcedure(v.Effects)
	before := o.WasOpen || v.Effects&Implicit != 0 && o.IsOpen
	// A rollback keeps or restores an object of the same name that is older than the transaction.
	madeInside := e.tran == tranInside || e.tran == tranAsBefore && before
	p.inTran = (isNew || p.inTran) && !o.Errors && madeInside
	p.mayBeInTran = o.involvesTransaction(v)
}

// Reset applies the effects of RESETCONNECTION.
func (st *State) Reset() {
	st.Settings, st.cursorTriggers = st.Settings.AfterReset(), nil
	st.drop(func(p *Pin) bool { return !p.Reason.survivesReset() })
	st.syncOptionPins("", time.Time{})
}

// Settle adopts settings that were read back from the server, and updates the
// option pins.
func (st *State) Settle(s Settings, now time.Time) {
	st.Settings = s
	st.syncOptionPins("", now)
}

// NameCursor renames the pin of a newly opened API cursor, once the response has supplied the handle.
// Handle 0 releases the pin instead: no cursor was opened, or the server has already closed it.
func (st *State) NameCursor(handle int32) {
	st.rename(Cursor, cursorName(0), cursorName(handle))
}

// NamePreparedCursor is like NameCursor, but for a prepared cursor.
func (st *State) NamePreparedCursor(handle int32) {
	st.rename(Prepared, handleName(Prepared, 0), handleName(Prepared, handle))
}

func (st *State) rename(r Reason, from, to string) {
	i := st.find(r, from, true)
	if i < 0 {
		return
	}
	if from == to || st.find(r, to, true) >= 0 {
		st.Release(r, from)
		return
	}
	st.pins[i].Name = to
}

// syncOptionPins adds a SetOption pin for each option that cannot be restored on another backend (see
// Settings.Unfollowed). It drops all other SetOption pins.
func (st *State) syncOptionPins(digest string, now time.Time) {
	loose := st.Settings.Unfollowed()
	st.drop(func(p *Pin) bool { return p.Reason == SetOption && !hasNamed(loose, p.Name) })
	if loose == 0 {
		return
	}
	for o := Option(0); o < optionCount; o++ {
		if loose.Has(o) && st.find(SetOption, o.String(), true) < 0 {
			st.pins = append(st.pins, Pin{Reason: SetOption, Name: o.String(), Digest: digest, Since: now, count: 1})
		}
	}
}

func hasNamed(set Options, name string) bool {
	for o := Option(0); o < optionCount; o++ {
		if set.Has(o) && o.String() == name {
			return true
		}
	}
	return false
}
