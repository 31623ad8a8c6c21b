package clientstate

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/lastvalues"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/storedcode"
	"sluice.internal/sluice.git/tds"
)

// Observed is the counterpart of State for observe mode. It estimates when a session-pooled client
// would keep its backend under transaction pooling, with the same rules for stored code and the
// identity hold. Observe mode may not send probe queries on the client's connection, so Observed
// assumes their most likely results. It also assumes that unanalyzed code leaves no state.
type Observed struct {
	policy *Policy
	// onApply is called with the verdict on each request and each piece of stored code.
	onApply func(*statement.Verdict)

	session         statement.State
	values          lastvalues.Client
	calls           calls
	idle            idle
	open, leftValue bool
}

// Observe returns the state of a client that has just logged in.
func Observe(policy *Policy, code Code, applied func(*statement.Verdict)) Observed {
	return Observed{policy: policy, onApply: applied, calls: calls{code: code}, values: lastvalues.New()}
}

// Settings returns the client's settings.
func (s *Observed) Settings() statement.Settings { return s.session.Settings }

// Reset applies a reset that the client has asked for.
func (s *Observed) Reset() {
	s.session.Reset()
	s.calls.forget()
}

// Exchange is an observed request with its response.
type Exchange struct {
	statement.Outcome
	Verdict *statement.Verdict // nil if the request was not analyzed
	Manager *tds.TransMgr      // nil unless this is a transaction manager request
	Cursor  int32              // the cursor handle that the server has returned
	Commits bool
}

// Apply applies a request, and reports whether an identity hold follows it.
func (s *Observed) Apply(x *Exchange) (holds bool) {
	s.session.Release(statement.BulkLoad, "")
	switch {
	case x.Verdict != nil:
		s.assume(x.Verdict, x.Outcome)
		s.session.NameCursor(x.Cursor)
		s.session.NamePreparedCursor(0) // transaction pooling could prepare the cursor again on any backend
		s.calls.recordRequest(x.Verdict, x.Errors)
	case x.Manager != nil:
		s.session.ApplyManager(x.Manager, x.Outcome)
	}
	if x.WasOpen && (!x.IsOpen || x.Commits) {
		s.calls.transactionEnded(x.RolledBack, x.IsOpen)
	}
	s.calls.code.Concluded(x.IsOpen)
	s.open, s.leftValue = x.IsOpen, !x.Errors && (s.leftValue && x.Commits || x.Verdict != nil && x.Verdict.LeavesValue())
	holds = !s.open && s.policy.IdentityHold > 0 && (s.leftValue || x.Verdict != nil) && s.values.Holds(s.leftValue)
	s.idle.grantIdentityHold(0)
	if holds {
		s.idle.grantIdentityHold(s.values.HoldTime(s.policy.IdentityHold))
	}
	return holds
}

func (s *Observed) assume(v *statement.Verdict, o statement.Outcome) {
	s.session.Assume(v, o)
	s.session.Silence(s.policy.Silenced)
	if !o.NotCompiled {
		s.values.Missed(v.Effects)
		s.onApply(v)
	}
}

// CodeRead applies the effects of called code that has been analyzed since it ran, and returns the
// calls that are still unread.
func (s *Observed) CodeRead(now time.Time) (unread []storedcode.Call) {
	s.calls.resolve(&s.session, func(r lookupResult) {
		v := statement.Judge{}.Run(r.Ref, r.summary, s.session.Settings)
		s.assume(&v, statement.Outcome{Now: now, WasOpen: s.open, IsOpen: s.open})
	})
	for _, c := range s.calls.list() {
		if c.Hidden == nil {
			unread = append(unread, c.Call)
		}
	}
	return unread
}

// ForgetCalls stops tracking the calls whose code could not be read.
func (s *Observed) ForgetCalls() { s.calls.forget() }

// Rest returns why transaction pooling would keep a backend, and the pins that would remain after probes.
func (s *Observed) Rest(age time.Duration) (Rest, []statement.Pin) {
	pins, left := s.session.AssumedPins(), s.idle.identityHoldLeft(age)
	r := Rest{Wakes: left > 0, After: left}
	switch {
	case s.open:
		r.Reason = InTransaction
	case len(pins) > 0:
		r.Reason = Pinned
	case left > 0:
		r.Reason = AwaitsNextRead
	}
	return r, pins
}
