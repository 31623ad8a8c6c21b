package unserved

import (
	"errors"
	"fmt"

	"sluice.internal/sluice.git/internal/refusal"
)

// Why says what has happened to the first skipped request.
func (m *Mark) Why() string {
	why := "the client canceled an earlier request, as at a command timeout, after it had waited in Sluice"
	if m.cause == unknownSavepoint {
		why = "a ROLLBACK got error 6401 for a savepoint that may have been lost when Sluice released the transaction after an inspection"
	} else if m.cause != 0 {
		why = fmt.Sprintf("an earlier request was refused with error %d (%v), because %s", int32(m.cause), m.cause, m.cause.Describe().Text)
	}
	if m.has(lostState) {
		why += "; a skipped request was to change session state, such as the database"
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
	if own.Cause == refusal.ValueLost { // a repetition in the same transaction would be refused too
		return withDetail(*own, "the transaction is incomplete, so roll back")
	}
	return withDetail(*own, "the transaction is incomplete, so repeat this request or roll back")
}
