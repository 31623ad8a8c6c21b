package unserved

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/internal/pooling/passed"
)

// A waiting request has not reached a server, so skipping it need not close the connection. Only a commit without
// it would be wrong. Its transaction is therefore marked as incomplete: until the client rolls back, no
// request may write or commit.

// Loss is what a client loses if its request is skipped.
type Loss uint8

// The losses, from the largest to the smallest.
const (
	State   Loss = iota // a change of session state or a BEGIN, which a rollback would not make up for
	Work                // a part of its transaction
	Nothing             // only the result of a read, and its locks
)

// AfterWait returns what happens to a request for which Decide returns Wait, when the wait has reached its limit.
func AfterWait(r Request, loss Loss) Outcome {
	transactional := r.Transaction != Autocommit
	switch {
	case loss == State, r.ReadsError, r.BulkRows:
		return Close
	case transactional && r.XactAbort: // the client would assume that its transaction has ended
		return Close
	case loss == Nothing:
		return Fail
	case transactional:
		return FailAndMark
	}
	return Close
}

// BlameAfter is how long a request must have waited in the node before its cancel counts as a timeout that the
// node has caused.
const BlameAfter = 500 * time.Millisecond

// Timeout describes a request that was canceled after it had waited for BlameAfter, and before any response.
type Timeout struct {
	Request
	Loss
	Opens bool // the request would have left a transaction open
	// Resumes means that a rollback would change nothing: the transaction has only read, and the next
	// statement begins another implicitly.
	Resumes bool
}

// Marks reports whether the timeout makes the transaction incomplete.
func (t Timeout) Marks() bool {
	switch {
	case !t.IgnoresErrors:
		return false
	case t.Transaction == Autocommit:
		return t.Opens
	case t.Loss != Nothing:
		return true
	}
	// Under XACT_ABORT, the cancel of a read rolls back too. The rest of the transaction would then be stored alone.
	return t.XactAbort && t.Transaction >= Empty && !t.Resumes
}

// Mark records that a client's transaction is incomplete: a cause and flags, in two bytes because every client
// has room for it. The zero value is no mark.
type Mark uint16

const (
	// Canceled is the mark for a Timeout.
	Canceled Mark = 1
	// refused, plus the offset of an error from refusal.Internal, is the mark for that error.
	refused Mark = 2

	// Restartable means that an outermost BEGIN is the client's next transaction. Otherwise the
	// skipped request was to begin the transaction, and the client may intend a BEGIN to be nested in it.
	Restartable Mark = 1 << 6
	// Savepoints means that a named ROLLBACK may refer to a savepoint.
	Savepoints Mark = 1 << 7
	// UnsentWrite means that a skipped request may have been a write, and never reached a server. The node then
	// reports no rollback of its own. A driver would begin the next transaction by itself, and omit the program's
	// ROLLBACK.
	UnsentWrite Mark = 1 << 8
	// NothingToStore means that the transaction has not written, and that no skipped request would have changed its
	// nesting or is known to leave session state. Its outermost COMMIT need not close the connection.
	NothingToStore Mark = 1 << 9
	// lostState means that a skipped request is known to leave session state. Only Why uses it, so Export omits it.
	lostState Mark = 1 << 10

	causeBits = Restartable - 1
)

// Skip describes a skipped request, for the flags of its mark.
type Skip struct {
	Request
	Sent       bool // the request has reached a server
	MayWrite   bool // it does more than read, or only begin or end a transaction
	Controls   bool // it may have a BEGIN, COMMIT or ROLLBACK of its own
	Opens      bool // a BEGIN may repeat the request; this does not apply to a write under XACT_ABORT
	Savepoints bool // the request or its transaction may have a savepoint
	AfterWrite bool // the transaction may have written before the request
}

// After returns the mark after a request was skipped for the given cause. If m is set, it keeps its cause.
func (m Mark) After(cause Mark, s Skip) Mark {
	unsentWrite := s.MayWrite && !s.Sent
	if !m.Set() {
		restartable := s.Transaction >= Empty || s.XactAbort && !unsentWrite || !s.XactAbort && s.Opens
		m = cause.With(Restartable, restartable).With(Savepoints, s.Savepoints).With(NothingToStore, !s.AfterWrite)
	}
	if s.Controls || s.MayWrite && s.Sent {
		m &^= NothingToStore
	}
	return m.With(UnsentWrite, unsentWrite)
}

// AfterLostState returns the mark after a request was skipped that is known to leave session state; see Session.
func (m Mark) AfterLostState() Mark { return m&^NothingToStore | lostState }

// HidesRollback reports whether the client must keep its transaction when the node rolls back for XACT_ABORT.
func (m Mark) HidesRollback() bool { return m.has(UnsentWrite) }

// SurvivesCommit reports whether a request that is just an outermost COMMIT rolls back and clears the mark.
func (m Mark) SurvivesCommit() bool { return m.has(NothingToStore) }

// With returns m with a flag, if the condition is true.
func (m Mark) With(flag Mark, condition bool) Mark {
	if condition {
		return m | flag
	}
	return m
}

func (m Mark) has(flag Mark) bool { return m&flag != 0 }

// Refused returns the mark for a request that got err.
func Refused(err error) Mark {
	if own, ok := errors.AsType[*refusal.Error](err); ok {
		return refusedWith(own.Cause)
	}
	return refusedWith(refusal.BackendUnavailable)
}

func refusedWith(c refusal.Cause) Mark { return refused + Mark(c-refusal.Internal) }

// refusal returns the error that the skipped request got, or 0 if it was canceled.
func (m Mark) refusal() refusal.Cause {
	cause := m & causeBits
	if cause == Canceled {
		return 0
	}
	return refusal.Internal + refusal.Cause(cause-refused)
}

// Marking returns err with the advice for a client whose transaction it makes incomplete. It does not change
// a server's error.
func Marking(err error) error {
	own, ok := errors.AsType[*refusal.Error](err)
	if !ok {
		return err
	}
	marking := withDetail(*own, "the transaction is incomplete, and must be rolled back")
	marking.Remedy = "Roll back, and then repeat the whole transaction."
	return marking
}

// Set reports whether the transaction is incomplete.
func (m Mark) Set() bool { return m != 0 }

// Why says what has happened to the skipped request.
func (m Mark) Why() string {
	if m.has(lostState) {
		return (m &^ lostState).Why() + "; a skipped request was to change session state, such as a SET option"
	}
	cause := m.refusal()
	if cause == 0 {
		return "the client canceled an earlier request, as at a command timeout, after it had waited in Sluice"
	}
	return fmt.Sprintf("an earlier request was refused with error %d (%v), because %s", int32(cause), cause, cause.Describe().Text)
}

// Admits reports whether a request may run, and whether it clears the mark before it runs. If the client is
// in a transaction, only the outcome of a ROLLBACK can clear the mark.
func (m Mark) Admits(s Step, inTransaction bool) (runs, clears bool) {
	switch s {
	case Reads, MayRollBack:
		return true, false
	case NamedRollback:
		return true, !inTransaction && !m.has(Savepoints)
	case RollsBack:
		return true, !inTransaction
	case Begins:
		restarts := !inTransaction && m.has(Restartable)
		return restarts, restarts
	}
	return false, false
}

// Export returns the mark for another process of the node, or nil.
func (m Mark) Export() *passed.Incomplete {
	if !m.Set() {
		return nil
	}
	return &passed.Incomplete{
		Cause: int32(m.refusal()), Restartable: m.has(Restartable), Savepoints: m.has(Savepoints),
		UnsentWrite: m.has(UnsentWrite), NothingToStore: m.has(NothingToStore),
	}
}

// Import is the reverse of Export. A cause that this version does not know still marks the transaction.
func Import(p *passed.Incomplete) Mark {
	if p == nil {
		return 0
	}
	m := Canceled
	if cause := refusal.Cause(p.Cause); slices.Contains(refusal.All(), cause) {
		m = refusedWith(cause)
	}
	return m.With(Restartable, p.Restartable).With(Savepoints, p.Savepoints).With(UnsentWrite, p.UnsentWrite).With(NothingToStore, p.NothingToStore)
}
