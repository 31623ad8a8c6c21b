package clientstate

import (
	"cmp"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// A client retries its code lookups at these intervals, because lookups pause after a failure.
const (
	unreadCodeRetryInterval = 250 * time.Millisecond
	hiddenCodeRetryInterval = time.Second
)

// pinRevision tracks the steps that follow when an idle client's called code has been analyzed.
// CodeRead sets pinsRevised. A read-back sets pinsProbed. Finally, RevisePins sets pinsUpToDate.
type pinRevision uint8

const (
	pinsUpToDate pinRevision = iota
	pinsRevised
	pinsProbed
)

// grantIdentityHold sets the duration of the next identity hold. Only a server's response grants one,
// so requests that the node answers itself cannot extend it.
func (s *State) grantIdentityHold(length time.Duration) { s.identityHoldEnd = -length }

// identityHoldLeft starts or continues the identity hold, and returns the time that remains.
func (s *State) identityHoldLeft(age time.Duration) time.Duration {
	age = max(age, 1)
	if s.identityHoldEnd <= 0 {
		s.identityHoldEnd = age - s.identityHoldEnd
	}
	return max(s.identityHoldEnd-age, 0)
}

// Arrived is called once for each new request. It returns false if the node has reclaimed the
// client's backend since the last request, so that session state may be lost. If the request asks
// for a reset, that loss does not matter and the result is true.
func (s *State) Arrived(reset bool) (intact bool) {
	intact, s.reclaimed = reset || !s.reclaimed, false
	return intact
}

// Finished records that the client has the whole response.
func (s *State) Finished(age time.Duration) {
	s.idleSince = age
	if s.server != nil && s.machine.Open() {
		open := &s.server.Open
		open.Continued = open.WasIdle
		open.WasIdle = true
	}
}

// IdleSince returns the connection's age at the end of the last request.
func (s *State) IdleSince() time.Duration { return s.idleSince }

// ReadPauses returns the record of whether the client goes idle after reads in a transaction.
func (s *State) ReadPauses() *idlepolicy.ReadPauses { return &s.readPauses }

// Reason returns why the client keeps its backend.
func (s *State) Reason() idlepolicy.Reason {
	switch m := s.machine; {
	case !m.Held():
		return idlepolicy.NotKept
	case m.Open():
		return idlepolicy.InTransaction
	case s.calls.anyUnread():
		return idlepolicy.UnreadCode
	case m.Pinned() || !m.AwaitsNext():
		return idlepolicy.Pinned
	}
	return idlepolicy.AwaitsNextRead
}

// Refresh applies the results of lookups that have ended while the client was idle. If the back-off after a
// failed read-back has expired, it allows another read-back. It also ends an expired errorHold.
func (s *State) Refresh(now time.Time, age time.Duration) {
	s.CodeRead(now)
	if s.server.ReadBackPause.Expire(age) {
		s.revision = pinsRevised
	}
	if left, ends := s.errorHold(age); ends && left <= 0 {
		s.values.EndErrorHold()
	}
}

// errorHold returns how much longer an @@ERROR that the application may read on the server keeps the backend. Without
// a limit, the idle readers of a dropped view would fill the pool. There is none if the error cannot be raised again,
// or if saving it would not free the backend.
func (s *State) errorHold(age time.Duration) (left time.Duration, ends bool) {
	if !s.values.NeedsServer() || !s.values.CanRaiseAgain() || s.login.Traits.Leaves() {
		return 0, false
	}
	if s.server == nil || s.server.Open.Edited || slices.ContainsFunc(s.Pins(), outlastsProbes) {
		return 0, false
	}
	return s.idleSince + s.values.HoldTime(s.login.Policy.IdentityHold) - age, true
}

// Idle describes the client for idlepolicy.Next.
func (s *State) Idle(age time.Duration) idlepolicy.Client {
	c := idlepolicy.Client{Reason: s.Reason(), Pinned: s.Pinned(), ReadPauses: s.readPauses}
	switch c.Reason {
	case idlepolicy.NotKept:
	case idlepolicy.AwaitsNextRead:
		c.Due = s.identityHoldLeft(age)
		c.CanSave = s.session.Settings.Executes() && !s.values.NeedsServer()
		if s.ShouldSave() && s.machine.Healthy() {
			c.LastValue = s.lastValue()
		}
	case idlepolicy.InTransaction:
		c.Due = s.untilRetry(age)
		c.Obstacle = cmp.Or(s.obstacle, s.currentObstacle())
		s.offerInspection(&c)
		c.LastValue = s.lastValue()
		c.InDoubt = s.InDoubt()
		c.QueryFailed = s.mustAskAgain()
		c.Aborted = s.Aborted()
		c.Continued = s.server.Open.Continued
		c.Edited = s.server.Open.Edited
		c.LastingPin = s.hasLastingPin()
		c.AskAfter = s.tranCountDelay()
		if s.mayHaveCalledReader() {
			c.Call = idlepolicy.UncheckedCall
		}
		if s.doubt == inDoubt || s.doubt == afterFailure && s.isFailedRead() {
			s.leaveDoubtToRelease(&c)
		}
	default:
		c.Due = s.untilRetry(age)
		mayQuery := !s.PinnedBy(statement.BulkLoad) && !s.values.NeedsServer()
		c.NeedsReadBack = s.revision == pinsRevised && mayQuery && s.needsReadBack()
		c.PinsOutdated = s.revision != pinsUpToDate
		c.Reclaimable = s.Reclaimable()
	}
	if left, ends := s.errorHold(age); ends && c.Reason != idlepolicy.AwaitsNextRead && (c.Due == 0 || left < c.Due) {
		c.Due = max(left, 1)
	}
	s.describeTables(&c, age)
	return c
}

// leaveDoubtToRelease clears the obstacle of a reader that is only in doubt, because a release tests @@TRANCOUNT itself.
func (s *State) leaveDoubtToRelease(c *idlepolicy.Client) {
	onlyDoubted := s.obstacle == readonly.None && c.Obstacle == readonly.Failed && c.InDoubt
	keepsValues := c.LastValue == idlepolicy.NoLastValue || c.LastValue == idlepolicy.UnsavedLastValue && s.isFailedRead()
	if onlyDoubted && !c.QueryFailed && !c.Aborted && keepsValues {
		c.Obstacle = readonly.None
	}
}

// untilRetry returns the time until a lookup or a failed read-back is repeated, or 0.
func (s *State) untilRetry(age time.Duration) time.Duration {
	switch {
	case s.calls.anyUnread():
		return unreadCodeRetryInterval
	case len(s.calls.list()) > 0:
		return hiddenCodeRetryInterval
	case !s.machine.Open() && s.server.ReadBackPause.Active():
		return max(s.server.ReadBackPause.Left(age), 1)
	}
	return 0
}

// Reclaimable reports whether the node may take the backend away when other clients wait. All of the
// client's pins must be for unreadable code. Such code may have taken a session-owned lock that others
// rely on. So the server must also report session state, and must not have reported such a lock.
func (s *State) Reclaimable() bool {
	alwaysPins := s.login.Policy.PinsUnseen || s.raised.Has(statement.UnseenCode)
	onlyPinned := s.Reason() == idlepolicy.Pinned && !s.machine.Deferred() && !alwaysPins
	return onlyPinned && s.login.Recovers && s.server.Recovery.Recoverable() &&
		!slices.ContainsFunc(s.Pins(), func(pin statement.Pin) bool { return pin.Reason != statement.UnseenCode })
}

// MayRunLookup reports whether the idle client's backend can run a catalog query without changing its session.
// An open transaction must have no obstacle so far, which implies an isolation level at which the query keeps
// no locks.
func (s *State) MayRunLookup(open bool, age time.Duration) bool {
	if open {
		return s.obstacle == readonly.None && s.RunsCatalogQueries() && s.lastValue() != idlepolicy.ExpectedLastValue
	}
	// A catalog query would remove @@ERROR from the server. Even if the client needs it there, that is acceptable if the client only waits for a
	// code lookup, and has been idle for the length of an identity hold. An unpinned client would
	// have released its backend by then.
	waitsOnly := s.calls.anyUnread() && age-s.idleSince >= s.values.HoldTime(s.login.Policy.IdentityHold)
	return s.RunsCatalogQueries() && (!s.values.NeedsServer() || waitsOnly)
}

// RunsCatalogQueries reports whether the client's backend is fit for a catalog query. The query
// must run with the login's permissions, return its rows, and leave no SET options behind. For
// example, EXECUTE AS and SET FMTONLY ON rule that out.
func (s *State) RunsCatalogQueries() bool {
	return !s.parseFailed && !s.login.Traits.Leaves() && s.session.Settings.Executes() &&
		!s.PinnedBy(statement.BulkLoad, statement.ExecuteAs, statement.AppRole, statement.DTC, statement.OutOfStep)
}

// ReadBackIdle queries the uncertain session state of an idle client (the step idlepolicy.ReadBack).
func (s *State) ReadBackIdle(server *query.Prober) error {
	s.revision = pinsProbed
	return s.ReadBack(server)
}

// SaveValues reads values such as @@IDENTITY from the backend and saves them (the step idlepolicy.SaveValues).
func (s *State) SaveValues(server *query.Prober) error {
	_, err := s.values.SaveAll(&s.server.Values, server, 0)
	return err
}

// Releasing begins the step idlepolicy.Release, and returns the event for the state machine.
func (s *State) Releasing(why idlepolicy.Reason) txstate.Kind {
	switch why {
	case idlepolicy.HoldEnded:
		return txstate.EvHoldOver
	case idlepolicy.Reclaimed:
		s.reclaimed = true
		s.calls.forget()
		return txstate.EvReset
	default:
		return txstate.EvUnpinned
	}
}

// RevisePins updates the pins after code or session state has been read.
func (s *State) RevisePins(now time.Time) {
	s.revision = pinsUpToDate
	const context = 1<<statement.ContextInfo | 1<<statement.SessionKeys // the only settings that stored code can change
	had := s.server.Settings()
	s.session.Settle(s.session.Settings.Relative(s.login.Base), now)
	s.server.SetSettings(s.session.Settings.Forget(had.Unknown() &^ context))
	s.updatePins("", false, now)
}

// ShouldSave reports whether to read values such as @@IDENTITY from the backend before it is released.
func (s *State) ShouldSave() bool {
	return s.login.Policy.IdentityHold > 0 && !s.parseFailed && s.session.Settings.Executes() && s.values.ShouldSave(&s.server.Values)
}
