package unserved

import (
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

// A request is skipped if the node refuses it, or if its client cancels it after it has waited in the node. The client
// may continue as if the request had run. So the client gets a Mark, and nothing that may depend on the request is stored
// until the mark ends:
//
//	skipped                          the mark ends with
//	a write, in a transaction        a rollback, a reset, an exact retry, or a commit, which fails
//	a change of session state        a reset or an exact retry
//	a read, in a transaction         a rollback, a reset, an exact retry, a commit, or new work
//	a write, in autocommit mode      a rollback, a reset, an exact retry, or new work
//
// This file sets marks. admit.go applies them to later requests.

// BlameAfter is how long a request must have waited in the node before its cancel counts as a timeout that the
// node has caused.
const BlameAfter = 500 * time.Millisecond

// losses is a set of the rows above.
type losses uint8

const (
	lostWrite losses = 1 << iota // also a BEGIN, a savepoint, or the end of a transaction that has written
	lostState
	lostRead
	lostAutocommit

	lostWork = lostWrite | lostRead | lostAutocommit // what a rollback makes up for
)

// Mark records a client's skipped requests. nil is no mark. A Mark never changes, so goroutines can share it.
type Mark struct {
	cause      refusal.Cause // the error of the first request, or 0 after a cancel
	lost       losses
	stateRetry uint64 // Action.exact of the only request that has lost state, or 0
	refusals   uint8  // writes that the mark has refused, since the client last paused
	work
}

// work is the part of a Mark that a rollback ends.
type work struct {
	retry uint64 // Action.exact of the only request, or 0
	shape uint64 // Action.shape of the first request
	named names
	abort abortStage

	inTransaction bool // the first request was to run in a transaction, so its retry must too
	lock          bool // a request was a read with a lock hint
	opens         bool // a request was to begin a transaction
	savepoints    bool // a named ROLLBACK may refer to a savepoint
	nested        bool // a COMMIT statement may be meant for an inner transaction
	assumesAbort  bool // a transaction is open that the client may believe to have ended, as under XACT_ABORT
	inherited     bool // an earlier release has set the mark, and has not recorded whether state was lost
	refused       bool // the mark has refused a write
	idle          bool // the client has paused since its last skipped request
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

// Client describes the client of a request.
type Client struct {
	Transaction Transaction
	HasWritten  bool // its transaction may have written
	// Pooled means that the client's driver raises an exception for each error, and that its pools lend a connection again
	// without a reset. The next request then usually belongs to other work, and a closed connection is replaced.
	Pooled bool
}

// Skip describes a skipped request.
type Skip struct {
	*Action
	Client
	Err        error // the refusal; nil after a cancel
	LosesState bool  // see Session
	XactAbort  bool  // with a cancel, this ends the transaction
	StaysOpen  bool  // the transaction survives even a cancel under XACT_ABORT
	RanInPart  bool  // the request has reached a server, and may have left some of its writes
	Savepoints bool  // the transaction may have a savepoint
	Nested     bool  // the transaction may be nested, and only the mark will know

	missedSavepoint, ended bool // see OfMissedSavepoint
}

// unknownSavepoint is the server's error for a ROLLBACK to a name that it does not know.
const unknownSavepoint refusal.Cause = 6401

// OfMissedSavepoint turns s into the description of a request that has run, but whose ROLLBACK has missed a savepoint.
// That counts as a skipped write, which no retry makes up for. ended means that the transaction is known to have ended.
func (s Skip) OfMissedSavepoint(ended bool) Skip {
	a := *s.Action
	a.Writes = true
	a.exact = 0
	s.Action = &a
	s.Transaction = Started
	s.missedSavepoint = true
	s.ended = ended
	return s
}

func (s *Skip) cause() refusal.Cause {
	if s.missedSavepoint {
		return unknownSavepoint
	}
	return causeOf(s.Err)
}

func (s *Skip) aborts() bool {
	return s.ended || s.XactAbort && s.Transaction >= Empty && s.Err == nil && !s.StaysOpen
}

// leavesOpen reports whether the request was a statement to end a transaction that now stays open. The client's next BEGIN
// would be nested in it, so that its COMMIT would store nothing. A driver that sends manager requests knows better.
func (s *Skip) leavesOpen() bool {
	return (s.Commits || s.HasRollback()) && !s.Opens && !s.Manager && s.Transaction >= Empty && !s.aborts()
}

func (s *Skip) losses() (lost losses) {
	inTransaction, ends := s.Transaction != Autocommit, s.Commits || s.HasRollback()
	writes := s.Writes || s.PreparesWrite || s.FillsScratch
	switch {
	case writes && !inTransaction && !s.Opens:
		lost = lostAutocommit
	case writes, s.HasWritten && (ends || s.aborts()), s.Opens && !(inTransaction && ends):
		lost = lostWrite
	case inTransaction && (s.Reads || s.aborts()), s.leavesOpen():
		lost = lostRead
	}
	if s.LosesState {
		lost |= lostState
	}
	return lost
}

// After returns the mark after a skipped request.
func (m *Mark) After(s Skip) *Mark {
	lost, exact, cause := s.losses(), s.exact, s.cause()
	if lost == 0 {
		return m
	}
	n := Mark{cause: cause}
	if m != nil {
		n = *m
	}
	if cause == refusal.IncompleteTransaction {
		n.refusals, n.refused = min(n.refusalsInARow(s.Client), maxRefusals)+1, true
	}
	n.idle = false
	if lost&lostState != 0 {
		n.stateRetry = only(n.lost&lostState != 0, n.stateRetry, exact)
	}
	if s.aborts() && s.HasWritten || s.RanInPart && (!s.aborts() || s.Commits) {
		exact = 0 // a retry would lack the earlier writes, or repeat some of its own
	}
	if lost&lostWork != 0 {
		n.addWork(&s, exact)
	}
	n.lost |= lost
	return &n
}

func (m *Mark) addWork(s *Skip, exact uint64) {
	first := m.lost&lostWork == 0
	if first {
		m.shape, m.inTransaction = s.shape, s.Transaction != Autocommit
	}
	m.retry = only(!first, m.retry, exact)
	m.named.merge(s.named)
	if s.aborts() {
		m.abort = aborted
	}
	m.lock = m.lock || s.Locks
	m.opens = m.opens || s.Opens
	m.savepoints = m.savepoints || s.Savepoints || s.Saves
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

// nests reports whether the request begins a transaction inside the client's.
func (a *Action) nests(c Client) bool {
	return a.Opens && !a.Commits && !a.HasRollback() && c.Transaction != Autocommit
}

// without returns the mark without some of its losses, or nil if none remains.
func (m *Mark) without(ended losses) *Mark {
	if m == nil || m.lost&^ended == 0 {
		return nil
	}
	n := *m
	if n.lost &^= ended; n.lost&lostWork == 0 {
		n.work = work{}
	}
	return &n
}

func (m *Mark) has(l losses) bool { return m != nil && m.lost&l != 0 }

// AfterRollback returns the mark after the client's whole transaction was rolled back.
func (m *Mark) AfterRollback() *Mark { return m.without(lostWork) }

// AfterReset returns the mark after a reset. keepsTransaction means RESETCONNECTIONSKIPTRAN.
func (m *Mark) AfterReset(keepsTransaction bool) *Mark {
	if keepsTransaction {
		return m.without(lostState | lostAutocommit)
	}
	return nil
}

// Firm reports whether the mark outlasts new work.
func (m *Mark) Firm() bool { return m.has(lostWrite | lostState) }

func causeOf(err error) refusal.Cause {
	if own, ok := errors.AsType[*refusal.Error](err); ok {
		return own.Cause
	}
	if err != nil {
		return refusal.BackendUnavailable
	}
	return 0
}

// Why says what has happened to the first skipped request.
func (m *Mark) Why() string {
	why := "the client canceled an earlier request, as at a command timeout, after it had waited in Sluice"
	if m.cause == unknownSavepoint {
		why = "a ROLLBACK got error 6401 for a savepoint that may have been lost when Sluice released the transaction after an inspection"
	} else if m.cause != 0 {
		why = fmt.Sprintf("an earlier request was refused with error %d (%v), because %s", int32(m.cause), m.cause, m.cause.Describe().Text)
	}
	if m.has(lostState) {
		why += "; a skipped request was to change session state, such as a SET option"
	}
	return why
}

// Remedy says how the client can end the mark.
func (m *Mark) Remedy() string {
	switch {
	case m.has(lostState):
		return "Repeat the skipped request exactly, or open a new connection."
	case m.has(lostWrite | lostRead):
		return "Roll back, and then repeat the whole transaction."
	}
	return "Repeat the skipped request, or roll back."
}

// Marking returns err with the advice for a client whose transaction it has made incomplete. It does not change
// a server's error.
func (m *Mark) Marking(err error) error {
	own, ok := errors.AsType[*refusal.Error](err)
	if !ok || !m.has(lostWrite) || own.Cause == refusal.IncompleteTransaction {
		return err
	}
	return withDetail(*own, "the transaction is incomplete, so repeat this request or roll back")
}
