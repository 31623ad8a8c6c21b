package unserved

import "time"

// GiveUpAfter is the length of a pause, after which a client's requests can be new work. It is the sum of the client's idle
// times since its last skipped request. So reads that succeed do not interrupt it, and waits do not count toward it.
const GiveUpAfter = 2 * time.Second

// A client that never pauses could be refused forever. So the last of this many refused writes closes the connection.
const (
	maxRefusals       = 100 // without a pause
	maxPooledRefusals = 4   // of a program that replaces a closed connection; see Action.reconnects
)

// Admission is what happens to a request of a client that has a mark.
type Admission uint8

// The values of Admission.
const (
	Runs Admission = iota
	// Refused means that the request gets an error. It is then a skipped request itself.
	Refused
	// FailsCommit means that Action.Commit gets an error, and that the transaction is rolled back. If the transaction turns
	// out to be nested, the connection is closed instead.
	FailsCommit
	// Disconnects means that the request gets an error that closes the connection.
	Disconnects
)

// Situation describes the client of a request for Admit.
type Situation struct {
	Client
	// Open means that only the response shows whether a ROLLBACK has ended the transaction. The caller then calls
	// AfterRollback.
	Open bool
	// NeedsChainedBegin means that the driver loses track of its commit mode if its commit request fails, unless that
	// request also begins the next transaction.
	NeedsChainedBegin bool
}

// AfterIdle returns the mark of a client that was idle for the given time before its current request.
func (m *Mark) AfterIdle(d time.Duration) *Mark {
	if m == nil || m.paused() {
		return m
	}
	n := *m
	if n.idle += max(d, 0); n.paused() {
		return n.endingSave(lostResult)
	}
	return &n
}

func (m *Mark) paused() bool { return m.idle >= GiveUpAfter }

// Admit decides whether a request may run, and returns the mark from then on. A request that ends the mark does so before
// it runs. If it is skipped too, it sets a new one.
func (m *Mark) Admit(a *Action, s Situation) (Admission, *Mark) {
	if m == nil || a.Resets {
		return Runs, nil
	}
	n := m.without(m.endedBy(a, s)).withoutCalls(func(c call) bool { return a.repeats(c.retry) })
	if n != nil && s.HasWritten {
		n.over = false
	}
	rest := n // the mark that applies after a leading ROLLBACK
	if a.Rollback == RollsBack {
		rest, s.HasWritten = n.AfterRollback(), false
	}
	stopped := a.Writes && rest.StopsWrites() || rest.withholdsIdentity(a)
	mayFailAsCommit := a.Commit != nil && s.Transaction != Autocommit || a.Commits && a.Opens
	switch {
	case a.Writes && rest.has(lostState) && rest.firstSave == afterSave: // otherwise the user would lose every save, unaware
		return Disconnects, m
	case stopped && !mayFailAsCommit:
		return m.refuse(a, s.Client)
	case stopped, a.Commits && rest.forbidsCommit(a, s.Client):
		return m.failCommit(a, s)
	case a.Commits:
		return Runs, n.endingSave(lostRead)
	case n.has(lostWork) && a.Opens && !a.HasRollback():
		return Runs, n.afterBegin(a, s.Client)
	}
	return Runs, n
}

// repeats reports whether the request is an exact retry of the one with the given Action.exact.
func (a *Action) repeats(exact uint64) bool { return a.exact != 0 && a.exact == exact }

// endedBy returns the losses that a request makes up for, or shows to be given up.
func (m *Mark) endedBy(a *Action, s Situation) (ended losses) {
	if a.repeats(m.stateRetry) {
		ended |= lostState
	}
	if a.repeats(m.resultRetry) {
		ended |= lostResult
	}
	retries := a.repeats(m.retry) && (!m.inTransaction || s.Transaction != Autocommit || a.Begins)
	mayMeanSavepoint := !m.savepoints.isEmpty() && m.savepoints.overlaps(a.returns)
	rollsBack := !s.Open && (a.Rollback == RollsBack || a.Rollback == NamedRollback && !mayMeanSavepoint && !a.Writes)
	startsAgain := m.abort == awaitsOuter && a.Begins && !a.Commits
	switch {
	case rollsBack:
		ended |= lostData
	case retries, a.Writes && m.isNewWrite(a, s.Client):
		ended |= lostWork | lostIdentity
	case startsAgain:
		ended |= lostWork
	}
	return ended
}

// isNewWrite reports whether a write shows that the client has given up the skipped requests.
func (m *Mark) isNewWrite(a *Action, c Client) bool {
	switch {
	case m.has(lostWrite), m.assumesAbort, m.owesSave(), a.NeedsEarlier:
		return false
	case m.lost&lostWork == lostAutocommit && a.shape != 0 && a.shape == m.shape:
		// A busy connection never pauses, but it starts its unit of work again. The first such write may still be the
		// second half of the skipped one, like a credit with the text of its debit.
		return c.Pooled || m.refused || m.paused()
	}
	return m.paused() && !a.opaque && !m.named.overlaps(a.written)
}

// AfterSuccess returns the mark after an admitted request has succeeded.
func (m *Mark) AfterSuccess(a *Action) *Mark {
	if m == nil {
		return nil
	}
	var ended losses
	reads := a.Reads && !a.NeedsEarlier
	switch {
	case m.owesSave():
	case reads && m.paused() && !m.assumesAbort && (m.over || !m.has(lostWrite)):
		ended = lostWork
	case a.Writes || a.inserts:
		ended = lostIdentity
	}
	if reads && m.lock && a.Locks {
		ended |= lostRead | lostResult
	}
	return m.without(ended)
}

// reconnects reports whether the program of a request can be expected to replace a closed connection. A pool does, and so
// does a framework such as Django, which has no driver of its own but sends parameters.
func (a *Action) reconnects(c Client) bool { return c.Pooled || a.call && !c.Legacy }

// refuse closes the connection at the limit of refusals, unless the end of the client's transaction will end the mark.
func (m *Mark) refuse(a *Action, c Client) (Admission, *Mark) {
	n, limit := *m, uint8(maxRefusals)
	if a.reconnects(c) {
		limit = maxPooledRefusals
	} else if m.paused() {
		n.refusals = 0
	}
	if a.Writes && n.refusals+1 >= limit && (c.Transaction == Autocommit || m.has(lostState)) {
		return Disconnects, m
	}
	return Refused, &n
}

// forbidsCommit reports whether a commit would store writes, or report success for a skipped one.
func (m *Mark) forbidsCommit(a *Action, c Client) bool {
	return m.has(lostWrite) || m.has(lostState) && c.HasWritten || m.has(lostAutocommit) && a.Commit != nil && c.Transaction == Autocommit
}

// failCommit keeps the connection if the client and the server agree afterwards on whether a transaction is open.
func (m *Mark) failCommit(a *Action, s Situation) (Admission, *Mark) {
	if a.Commit == nil || m.inherited || m.nested && !a.Manager || a.Manager && s.NeedsChainedBegin && !a.Commit.BeginNext {
		return Disconnects, m
	}
	n := *m
	if a.Writes {
		n.idle = 0
		n.addRefusal(a)
	}
	if m.abort == begunAgain && !a.Commit.BeginNext {
		n.lost, n.work = n.lost&^lostWork|lostAutocommit, work{abort: awaitsOuter, named: names{all: true}}
		return FailsCommit, n.endingSave(0)
	}
	return FailsCommit, n.AfterFailedCommit()
}

// afterBegin returns the mark after a BEGIN has been admitted.
func (m *Mark) afterBegin(a *Action, c Client) *Mark {
	n := *m
	n.nested = m.nested || a.nests(c) || m.opens && !m.paused()
	if m.abort == aborted && !a.Manager && c.Transaction == Autocommit {
		n.abort = begunAgain
	}
	if m.assumesAbort && a.Manager && c.Transaction == Autocommit { // a server's error has ended the transaction since
		n.over, n.assumesAbort = true, false
	}
	if m.assumesAbort && a.nests(c) { // the client's COMMIT would leave the outer transaction open
		n.lost |= lostWrite
		n.retry = 0
	}
	return &n
}
