package clientstate

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session/namehabits"
	"sluice.internal/sluice.git/actors/session/txpool/loginvalues"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// Login values, such as the host name, are fixed at a backend's login, so a backend with a client's own usually costs
// a login. A request gets one if it may read such a value. It also gets one if it ties the client to its backend, and
// a later request may read the value. A transaction that has only read is no tie, because it can be released.

// ownValues is what a client needs of its own login values. Every client has one, so it is a single byte. The low bits
// are the values that the current request needs, and those from usedShift are the ones that any request has read.
type ownValues uint8

const (
	usedShift = 4
	// hasPostponed is set if the open transaction did not take the foreseen values while it had only read.
	hasPostponed ownValues = 1 << 7
)

func (o ownValues) used() statement.LoginValues {
	return statement.LoginValues(o>>usedShift) & clientValues
}

func (o *ownValues) addUsed(values statement.LoginValues) {
	*o |= ownValues(values&clientValues) << usedShift
}

// planValues decides which login values the request's backend must have.
func (s *State) planValues(r Request) {
	needed, postpones := s.valuesFor(r)
	postpones = postpones || s.own&hasPostponed != 0 && s.machine.Open()
	s.own = s.own&^(hasPostponed|ownValues(clientValues)) | ownValues(needed)
	if postpones {
		s.own |= hasPostponed
	}
}

// NeededValues returns the login values in which the backend of the current request must match the client.
func (s *State) NeededValues() statement.LoginValues {
	return statement.LoginValues(s.own) & clientValues
}

// valuesFor returns the login values that a request needs, and whether its transaction takes others only later.
func (s *State) valuesFor(r Request) (needed statement.LoginValues, postpones bool) {
	v, m := r.Verdict, s.machine
	needed = s.login.Own.Detected(v.LoginValues())
	begins := v.Effects&statement.Implicit != 0 || v.TransactionControl()&statement.Begins != 0
	inTransaction := begins || r.Type == tds.PacketTransMgr || m.Deferred() || m.Open()
	if !inTransaction && r.Complete && !r.Pins && !v.Pins() {
		return needed, false
	}
	ahead, always := s.foreseen()
	switch {
	case ahead.ForPin == 0:
	case s.pins(r, inTransaction):
		needed |= ahead.ForPin
	case inTransaction && v.Obstacle() == readonly.SessionID: // SQLRDD pins next, when this transaction can no longer move
		needed |= ahead.ForPin
	case !r.Complete:
		needed |= ahead.ForTransaction
	case !inTransaction || ahead.ForTransaction == 0:
	case s.tiesTransaction(r):
		needed |= ahead.ForTransaction
	default:
		return needed | always, true
	}
	return needed, false
}

// foreseen returns the values that the client may read later, according to its database's code, its own requests and
// its application's habit. always are those of the habit that every transaction needs.
func (s *State) foreseen() (ahead statement.Foreseen, always statement.LoginValues) {
	own, habit := &s.login.Own, s.habit()
	inCode, seen := s.calls.code.Names().Foreseen(), s.own.used()|habit.Ahead
	ahead.ForTransaction = own.Detected(inCode.ForTransaction | seen)
	ahead.ForPin = own.Detected(inCode.ForPin | seen)
	return ahead, own.Detected(habit.Always)
}

// pins reports whether the request may leave the client pinned.
func (s *State) pins(r Request, inTransaction bool) bool {
	v := r.Verdict
	awaitsLookup := len(v.Unread()) > 0 && s.machine.Stage() != txstate.Preparing // the lookup may show that the code does not pin
	if r.Pins || awaitsLookup || !v.Pins() {
		return r.Pins
	}
	exempt := s.Silenced()
	if inTransaction { // see keepForSilencedPins
		exempt &= statement.SetOf(statement.SPID)
	}
	exempt |= statement.SetOf(statement.Transaction)
	return slices.ContainsFunc(v.Reasons(), func(reason statement.Reason) bool { return !exempt.Has(reason) })
}

// tiesTransaction reports whether the request may leave a transaction that cannot be released. It predicts the result
// of Conclusion.obstacle.
func (s *State) tiesTransaction(r Request) bool {
	v := r.Verdict
	switch {
	case r.OnlyEnds:
		return false
	case s.obstacle != readonly.None, s.raised.Has(statement.Transaction), !s.login.ReleasesTransactions():
		return true
	case !r.Analyzed, v.BeginsWithoutCommit():
		return true
	case !readsKeepNoLocks(&s.session.Settings), !readsKeepNoLocks(&v.Settings):
		return true
	case v.Obstacle() == readonly.ControlsTransaction:
		return v.Effects&(statement.Writes|statement.Unseen|statement.Saves) != 0
	}
	return callsProcedure(v) || !s.calls.code.ReadsPlainly(v)
}

// callsProcedure reports whether a request calls one. Even a procedure that only reads can leave state or a doubt about
// its code, which prevents the release of its transaction.
func callsProcedure(v *statement.Verdict) bool {
	footprint, _ := v.Footprint()
	for o := range footprint.Objects() {
		if o.Access == readonly.Calls {
			return true
		}
	}
	return false
}

// MayChangeBackend reports whether the client has no pin, and no transaction that is known to have done more than read.
func (s *State) MayChangeBackend() bool {
	return s.obstacle == readonly.None && !s.PinnedBeyondTransaction()
}

// LacksForeseenValues reports whether the client's backend lacks a value that a later request may need.
func (s *State) LacksForeseenValues() bool {
	ahead, _ := s.foreseen()
	return s.Lacks(ahead.ForPin) != 0
}

// LacksValuesFor reports whether a request that has not been planned yet may need another backend for its login values.
func (s *State) LacksValuesFor(r Request) bool {
	needed, _ := s.valuesFor(r)
	return len(r.Verdict.Unread()) > 0 || s.Lacks(needed|r.Verdict.SessionColumns()) != 0
}

// Lacks returns the subset of the given login values that differ between the client and its backend.
func (s *State) Lacks(used statement.LoginValues) statement.LoginValues {
	if s.server == nil {
		return 0
	}
	return s.login.Own.Lacking(used, &s.login.Key, s.server.Key())
}

// LacksForever reports whether the client has needed one of the values before, and its pin keeps it from ever getting it.
func (s *State) LacksForever(needed statement.LoginValues) bool {
	return s.Lacks(needed)&s.own.used() != 0 && s.PinnedBy(statement.SPID) && !s.Silenced().Has(statement.SPID)
}

// UsedLoginValues records that the client has run or sent code that reads login values, such as HOST_NAME(). If the
// current backend has a different value, that becomes a habit of the application, and a warning is logged.
func (s *State) UsedLoginValues(used statement.LoginValues) {
	for _, warning := range loginvalues.Warnings(s.LearnHabit(s.Lacks(used))) {
		s.login.Policy.Warn(warning, &s.login.Key)
	}
	s.own.addUsed(s.login.Own.Detected(used))
}

// LearnHabit records that the client needed values which its backend lacked. It returns those that are new for its
// application.
func (s *State) LearnHabit(lacked statement.LoginValues) (added statement.LoginValues) {
	if lacked == 0 {
		return 0
	}
	group, habit := s.habitGroup(), namehabits.Habit{Ahead: lacked}
	if ahead, _ := s.foreseen(); s.own&hasPostponed != 0 {
		habit.Always = lacked & ahead.ForTransaction
	}
	if habit.Always == 0 && s.calls.code.Names().HasUnreadable() {
		group = namehabits.InUnreadableCode(s.login.Key.AppName)
	}
	return lacked &^ s.learn(group, habit).Ahead
}

// LearnIfUnforeseen is for observe mode, in which a client that could not change its backend has read login values.
func (s *State) LearnIfUnforeseen(read statement.LoginValues) {
	ahead, _ := s.foreseen()
	taken := ahead.ForTransaction
	if s.PinnedBeyondTransaction() {
		taken = ahead.ForPin
	}
	s.LearnHabit(read &^ taken)
}

func (s *State) learn(g namehabits.Group, h namehabits.Habit) (known namehabits.Habit) {
	return s.login.Policy.Habits.names().Learn(namehabits.Entry{Group: g, Habit: h, Learned: time.Now().Unix()})
}

// habit returns what is known of the client's application in its current database.
func (s *State) habit() (h namehabits.Habit) {
	table := s.login.Policy.Habits.names()
	if table.Empty() {
		return h
	}
	if s.calls.code.Names().HasUnreadable() {
		h = table.Of(namehabits.InUnreadableCode(s.login.Key.AppName))
	}
	return h.Or(table.Of(s.habitGroup()))
}

func (s *State) habitGroup() namehabits.Group {
	return namehabits.OfApplication(s.login.Key.User, s.login.Key.AppName)
}
