package unserved

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

// BlameAfter is how long a request must have waited in the node before its cancel counts as a timeout that the
// node has caused.
const BlameAfter = 500 * time.Millisecond

// Client describes the client of a request.
type Client struct {
	Transaction Transaction
	HasWritten  bool // its transaction may have written
	// Pooled means that the client's driver raises an exception for each error, and that its pools lend a connection again
	// without a reset. The next request then usually belongs to other work, and a closed connection is replaced.
	Pooled bool
	// Legacy means that the program may continue after errors and never reconnect, even if it sends parameters.
	Legacy bool
}

// Skip describes a skipped request.
type Skip struct {
	*Action
	Client
	Err        error  // the refusal; nil after a cancel
	LosesState bool   // see Session
	Unread     string // see UnreadCalls
	XactAbort  bool   // with a cancel, this ends the transaction
	StaysOpen  bool   // the transaction survives even a cancel under XACT_ABORT
	RanInPart  bool   // the request has reached a server, and may have left some of its writes
	Savepoints bool   // the transaction may have a savepoint
	Nested     bool   // the transaction may be nested, and only the mark will know

	missedSavepoint, ended bool // see OfMissedSavepoint
}

// unknownSavepoint is the server's error for a ROLLBACK to a name that it does not know.
const unknownSavepoint refusal.Cause = 6401

// OfMissedSavepoint turns s into the description of a request that has run, but whose ROLLBACK has missed a savepoint.
// That counts as a skipped write, which no retry makes up for. ended means that the transaction is known to have ended.
func (s Skip) OfMissedSavepoint(ended bool) Skip {
	a := *s.Action
	a.Writes = true
	a.inserts = false // its inserts have run
	a.exact = 0
	s.Action = &a
	s.Transaction = Started
	s.missedSavepoint = true
	s.ended = ended
	return s
}

func (s *Skip) cause() refusal.Cause {
	own, isOwn := errors.AsType[*refusal.Error](s.Err)
	switch {
	case s.missedSavepoint:
		return unknownSavepoint
	case isOwn:
		return own.Cause
	case s.Err != nil:
		return refusal.BackendUnavailable
	}
	return 0
}

// aborts reports whether the skip rolls back an open transaction.
func (s *Skip) aborts() bool {
	return s.ended || s.XactAbort && s.Transaction >= Empty && s.Err == nil && !s.StaysOpen
}

// needsNoRollback reports whether the client knows that no transaction remains, as after any timeout under XACT_ABORT.
func (s *Skip) needsNoRollback() bool {
	return s.aborts() || s.XactAbort && s.Err == nil && s.Transaction < Empty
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
	switch {
	case writes && s.inserts:
		lost |= lostIdentity
	case !writes && s.Reads && !s.Pooled:
		lost |= lostResult
	}
	switch {
	case s.LosesState:
		lost |= lostState
	case s.Unread != "":
		lost |= lostCall
	}
	return lost
}

// nests reports whether the request begins a transaction inside the client's.
func (a *Action) nests(c Client) bool {
	return a.Opens && !a.Commits && !a.HasRollback() && c.Transaction != Autocommit
}
