package unserved

import (
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

// A request is skipped if the node refuses it, or if its client cancels it after it has waited in the node. The client
// may continue as if the request had run. So the client gets a Mark, and nothing that may depend on the request is stored
// until the mark ends. This file sets marks. admit.go applies them to later requests.

// losses is a set of what a client lacks. A reset or an exact retry ends each loss, and the comments say what else does.
type losses uint8

const (
	// lostWrite is a write in a transaction, a BEGIN, a savepoint, or the end of a transaction that has written. It ends
	// with a rollback, or with a commit, which fails.
	lostWrite      losses = 1 << iota
	lostRead              // a read in the open transaction; ends with that transaction, or with new work
	lostAutocommit        // a write in autocommit mode; ends with a rollback or new work
	lostResult            // the result of any read; ends with a rollback or a pause
	lostIdentity          // the identity value of an insert; see identity.go
	lostState             // session state; nothing else ends it
	lostCall              // a call of unread code, whose lookup ends it or makes it lostState; see calls.go

	lostWork = lostWrite | lostRead | lostAutocommit // what the struct work describes
	// lostData is what a rollback makes up for. A program that rolls back has noticed the failure.
	lostData = lostWork | lostResult | lostIdentity
	// stopsWrites are the losses after which no write runs.
	stopsWrites = lostWork | lostResult | lostState
)

// Mark records a client's skipped requests. nil is no mark. A Mark never changes, so goroutines can share it.
type Mark struct {
	cause    refusal.Cause // the error of the first request, or 0 after a cancel
	lost     losses
	idle     time.Duration // the client's idle time since its last skipped request, up to GiveUpAfter
	refusals uint8         // writes that the mark has refused; see Mark.refuse
	lock     bool          // a skipped read was to take a lock

	resultRetry, stateRetry uint64 // Action.exact of the only request with that loss, or 0
	firstSave               saveStage
	identity                identityStage
	calls                   []call
	work
}

// work is the part of a Mark that the end of a transaction discards.
type work struct {
	retry uint64 // Action.exact of the only request, or 0
	shape uint64 // Action.shape of the first request
	named names
	abort abortStage

	savepoints names // those that the client may believe to exist

	inTransaction bool // the first request was to run in a transaction, so its retry must too
	opens         bool // a request was to begin a transaction
	nested        bool // a COMMIT statement may be meant for an inner transaction
	assumesAbort  bool // a transaction is open that the client may believe to have ended, as under XACT_ABORT
	over          bool // each transaction that lacks a request has ended under XACT_ABORT, so no rollback will come
	inherited     bool // an earlier release has set the mark, and has not recorded whether a commit can safely fail
	refused       bool // the mark has refused a write
}

// abortStage follows a transaction that a timeout has ended under XACT_ABORT. If its client sends a BEGIN statement, it may
// be starting again, or may believe that it nests a transaction in the former one.
type abortStage uint8

const (
	notAborted abortStage = iota
	aborted
	begunAgain  // the client has sent that BEGIN
	awaitsOuter // the COMMIT of that BEGIN has failed, and one for the former transaction may follow
)

// saveStage follows the first save that is refused for lost session state. A save is a series of writes, which ends with
// a pause, a commit or a rollback.
type saveStage uint8

const (
	beforeSave saveStage = iota
	inSave
	afterSave
)

// After returns the mark after a skipped request.
func (m *Mark) After(s Skip) *Mark {
	lost, cause := s.losses(), s.cause()
	if lost == 0 && (m == nil || !s.ReadsIdentity) {
		return m
	}
	n := Mark{cause: cause}
	if m != nil {
		n = *m
	}
	n.idle = 0
	n.lock = n.lock || s.Locks && lost&(lostRead|lostResult) != 0
	if cause == refusal.IncompleteTransaction {
		n.addRefusal(s.Action)
	}
	if lost&lostResult != 0 {
		n.resultRetry = only(n.has(lostResult), n.resultRetry, s.exact)
	}
	if lost&lostWork != 0 {
		n.addWork(&s, lost)
	}
	if lost&lostState != 0 {
		n.addState(s.exact)
	}
	if lost&lostCall != 0 {
		n.addCall(call{s.Unread, s.exact})
	}
	n.lost |= lost
	return &n
}

func (m *Mark) addRefusal(a *Action) {
	m.followIdentity(a)
	if !a.Writes {
		return
	}
	m.refusals, m.refused = min(m.refusals, maxRefusals)+1, true
	if m.has(lostState) {
		m.firstSave = max(m.firstSave, inSave)
	}
}

func (m *Mark) addState(exact uint64) {
	if !m.has(lostState) {
		m.refusals = 0 // so that Import can infer firstSave
	}
	m.stateRetry = only(m.has(lostState), m.stateRetry, exact)
	m.lost |= lostState
}

func (m *Mark) addWork(s *Skip, lost losses) {
	first, exact := !m.has(lostWork), s.exact
	if first {
		m.shape, m.inTransaction = s.shape, s.Transaction != Autocommit
	}
	if s.aborts() && s.HasWritten || s.RanInPart && (!s.aborts() || s.Commits) {
		exact = 0 // a retry would lack the earlier writes, or repeat some of its own
	}
	m.retry = only(!first, m.retry, exact)
	m.named.merge(s.named)
	if s.aborts() {
		m.abort, m.assumesAbort = aborted, false
	}
	if lost&lostWrite != 0 || s.aborts() {
		m.over = s.needsNoRollback()
	}
	m.opens = m.opens || s.Opens
	m.savepoints.merge(s.saves)
	if m.savepoints.all || s.Savepoints {
		m.savepoints = names{all: true}
	}
	m.nested = m.nested || s.Nested || s.nests(s.Client)
	m.assumesAbort = m.assumesAbort || s.leavesOpen() || s.XactAbort && s.Transaction >= Empty && !s.aborts()
}

// only returns the identity of the only request, after another was skipped. A skipped retry is not another request.
func only(hasEarlier bool, earlier, next uint64) uint64 {
	if hasEarlier && earlier != next {
		return 0
	}
	return next
}

// without returns a copy of the mark without some of its losses, or nil if none remains.
func (m *Mark) without(ended losses) *Mark {
	if m == nil || m.lost&^ended == 0 {
		return nil
	}
	n := *m
	n.lost &^= ended
	if !n.has(lostWork) {
		n.work = work{}
	}
	if !n.has(lostRead | lostResult) {
		n.lock = false
	}
	if !n.has(lostIdentity) {
		n.identity = notAsked
	}
	if !n.has(lostState) {
		n.firstSave = beforeSave
	}
	if !n.has(lostCall) {
		n.calls = nil
	}
	if !n.has(stopsWrites) {
		n.refusals = 0
	}
	return &n
}

// endingSave is without, at the end of a save.
func (m *Mark) endingSave(ended losses) *Mark {
	n := m.without(ended)
	if n != nil && n.firstSave == inSave {
		n.firstSave = afterSave
	}
	return n
}

func (m *Mark) has(l losses) bool { return m != nil && m.lost&l != 0 }

// AfterRollback returns the mark after the client has rolled back its whole transaction.
func (m *Mark) AfterRollback() *Mark { return m.endingSave(lostData) }

// AfterFailedCommit returns the mark after a rollback has replaced the client's commit. The program may not have noticed,
// and may still use the values that it lacks.
func (m *Mark) AfterFailedCommit() *Mark { return m.endingSave(lostWork) }

// AfterReset returns the mark after a reset. keepsTransaction means RESETCONNECTIONSKIPTRAN.
func (m *Mark) AfterReset(keepsTransaction bool) *Mark {
	if keepsTransaction {
		return m.without(^(lostWrite | lostRead))
	}
	return nil
}

// Firm reports whether the mark outlasts new work.
func (m *Mark) Firm() bool { return m.has(lostWrite | lostState) }

// StopsWrites reports whether the mark refuses ordinary writes.
func (m *Mark) StopsWrites() bool { return m.has(stopsWrites) || m.owesSave() }
