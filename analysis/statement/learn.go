package statement

import (
	"strings"
	"time"
)

// pinUnread pins the client for stored code that ran before its definition was read, until Learn is
// called. Each reference has a pin of its own.
func (st *State) pinUnread(ref Reference, v *Verdict, o Outcome) {
	failed := o.Errors || v.hidesErrors
	for i := range st.pins {
		if p := &st.pins[i]; p.awaits(ref) {
			p.uncertain, p.plainArguments = p.uncertain || failed, p.plainArguments && !v.passesCode
			return
		}
	}
	if !st.makeRoom() {
		st.pin(NotUnderstood, tooManyPins, v.Digest, o.Now)
		return
	}
	here := ref.Database == "" && !strings.EqualFold(ref.Name[:min(len(ref.Name), 3)], "sp_")
	st.pins = append(st.pins, Pin{
		Reason: UnseenCode, Name: truncateName(ref.Name), Digest: v.Digest, Since: o.Now,
		count: 1, unread: &ref, uncertain: failed, inCurrentDB: here, plainArguments: !v.passesCode,
	})
}

func (p *Pin) awaits(ref Reference) bool { return p.unread != nil && *p.unread == ref }

// AwaitsCode reports whether this is an unread-code pin, for stored code that has not been read yet.
func (p *Pin) AwaitsCode() bool { return p.unread != nil }

// Learn replaces the unread-code pin for ref with the effects of m, the summary of that code.
//
// The code has already run, an unknown number of times and in an unknown order. So Learn adds a pin
// for all state that the code may create, and keeps the pins of state that the code may end. It marks
// both kinds as uncertain, so that a probe query checks them where possible.
// failed says that an error may have interrupted the code, in case no unread-code pin records that.
func (st *State) Learn(ref Reference, m *Module, failed bool, now time.Time) {
	var was Pin
	st.drop(func(p *Pin) bool {
		if p.awaits(ref) {
			was = *p
		}
		return p.awaits(ref)
	})
	was.Digest, was.uncertain = truncateDigest(ref.Name), was.uncertain || failed
	st.resolveCursorTrigger(ref, m)
	st.applyPossibleRuns(m, was, now)
	if len(m.textParameters) > 0 && !was.plainArguments { // the arguments were not kept
		st.pin(UnseenCode, dynamicSQL, was.Digest, now)
	}
	for i := range m.unread {
		st.pin(UnseenCode, truncateName(m.unread[i].Name), was.Digest, now)
	}
	st.syncOptionPins(was.Digest, now)
}

// applyPossibleRuns applies the effects of module m, which may have run any number of times.
//
// The argument call only carries three facts about those runs. call.Digest labels the new pins.
// call.uncertain means that a run may have failed. call.inCurrentDB means that m ran in the session's
// current database.
func (st *State) applyPossibleRuns(m *Module, call Pin, now time.Time) {
	for i := range m.changes {
		c := &m.changes[i]
		if c.ends > 0 || c.mayEnd {
			st.markUncertain(c.reason)
		}
		if c.stateKey == (stateKey{reason: AppLock}) && (c.acquisitions > 0 || c.transient) {
			st.distrustLockNames() // this unnamed lock may have been paired with the release of another
		}
		if c.acquisitions > 0 || c.transient && call.uncertain {
			name := c.name
			if c.hasLockParameter() {
				name = "" // the arguments of the calls were not kept
			}
			p := st.pin(c.reason, name, call.Digest, now)
			p.inCurrentDB = call.inCurrentDB && !c.cannotProbe && (p.count == 1 || p.inCurrentDB)
			p.uncertain = true
			p.uncounted = true
			p.inTran = false
			p.probed = false
			p.noteTempProcedure(m.effects)
		}
	}
	st.noteTableObstacles(m.effects)
	if m.setsContextInfo {
		st.Settings = st.Settings.Forget(1 << ContextInfo)
	}
}

// markUncertain marks the pins with reason r for a probe query. Local and global temporary objects count
// as one reason, because a computed name may mean either.
func (st *State) markUncertain(r Reason) {
	for i := range st.pins {
		if p := &st.pins[i]; (p.Reason == r || p.Reason.transactional() && r.transactional()) && p.unread == nil && !p.firm {
			p.uncertain = true
		}
	}
}

// Unseen returns the name of the UnseenCode pin that the module leaves, or "".
func (m *Module) Unseen() string {
	for i := range m.changes {
		if c := &m.changes[i]; c.reason == UnseenCode && c.name != overflowPinName {
			return c.name
		}
	}
	return ""
}
