// Package unserved decides what happens to a request that the node cannot run now.
//
// A request that fails while its client stays connected is skipped: the client's later requests run without it, and
// may store half of its work. So a request keeps waiting where it can. Otherwise its client gets a Mark, under which
// nothing that may depend on the request is stored. The package does no I/O.
package unserved

import (
	"errors"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// Outcome is what happens to a request that cannot run now.
type Outcome uint8

const (
	// Close ends the session, and with it any transaction.
	Close Outcome = iota
	// Fail sends the error, and marks the client. Its session and its transaction are unchanged.
	Fail
	// Wait extends the wait; see wait.Extension. If the request can wait no longer, AfterWait decides.
	Wait
)

// Cause is the kind of reason why a request cannot run.
type Cause uint8

// The causes.
const (
	Fatal    Cause = iota // the session cannot continue
	Busy                  // a temporary shortage of resources, or a pause
	Outage                // the server or database was still unavailable at the end of the wait
	Rejected              // the server has rejected the node's USE for the request
	Unfit                 // this request cannot run in this session, however long it waits
)

// CauseOf classifies an error. inOutage means that the error has ended a wait for an unavailable server.
func CauseOf(err error, inOutage bool) Cause {
	own, isOwn := errors.AsType[*refusal.Error](err)
	_, fromLogin := errors.AsType[*backend.LoginError](err)
	_, fromServer := errors.AsType[*tds.ServerError](err)
	switch {
	case inOutage && (fromLogin || isOwn && own.Cause == refusal.BackendUnavailable):
		return Outage
	case fromServer && !fromLogin && !isOwn:
		return Rejected
	case fromLogin, !isOwn, own.Closes():
		return Fatal
	}
	switch own.Cause {
	case refusal.PoolExhausted, refusal.QueueTimeout, refusal.QueueFull, refusal.Overloaded, refusal.Paused, refusal.ClientPaused, refusal.CodeUnread:
		return Busy
	default:
		return Unfit
	}
}

// Transaction is the transaction in which a request would run.
type Transaction uint8

// The transactions, in the order of how much their client relies on them.
const (
	Autocommit Transaction = iota
	Implicit               // none is open, but the request may run as if in one
	Empty                  // a transaction-manager request began it, and nothing has run in it
	Started                // SQL text began it, or statements have run in it
)

// Request describes a request and its client. The caller sets a flag to true if it does not know its value.
type Request struct {
	Transaction   Transaction
	IgnoresErrors bool // the setting ignores_errors
	XactAbort     bool // the client relies on a failure to end its transaction
	Extended      bool // the request's wait is already extended

	ChangesSession bool // it begins a transaction, sets a savepoint, or changes other session state
	ReadsError     bool // it reads the @@ERROR of an earlier request
	AfterFailure   bool // the @@ERROR of the previous request is not 0
	BulkRows       bool // the server is waiting for this message
}

// decide returns what happens to a request that cannot run for this cause.
func decide(c Cause, r Request) Outcome {
	transactional := r.Transaction != Autocommit
	reliedOn := r.Transaction == Started || transactional && r.XactAbort
	waits := r.IgnoresErrors || reliedOn || r.Extended
	if c == Busy && waits || c == Outage && (waits || transactional) {
		return Wait
	}
	return AfterWait(c, r)
}

// AfterWait is decide for a request that cannot wait, or can wait no longer. It never returns Wait.
func AfterWait(c Cause, r Request) Outcome {
	switch {
	case c == Fatal, r.BulkRows:
		return Close
	case r.ReadsError && r.AfterFailure: // a script would skip its error check, and run its next step
		return Close
	case c == Outage && r.Transaction == Autocommit && (r.ChangesSession || r.ReadsError):
		return Close // the outage would have closed a direct connection
	}
	return Fail
}

// Scope returns when decide extends the request's wait, so that a queue need not refuse it first.
func Scope(r Request) wait.Scope {
	switch {
	case decide(Busy, r) == Wait:
		return wait.Always
	case decide(Outage, r) == Wait:
		return wait.InOutage
	}
	return wait.Never
}

// Closing returns err as an error that closes the connection.
func Closing(err error) error {
	if CauseOf(err, false) == Fatal {
		return err
	}
	fatal := refusal.Error{Cause: refusal.BackendUnavailable, Err: err, Detail: err.Error()}
	if own, ok := errors.AsType[*refusal.Error](err); ok {
		fatal = *own // several requests may share the error
	}
	fatal.Fatal = true
	return withDetail(fatal, "the connection is closed, because later requests may depend on this one")
}

func withDetail(e refusal.Error, detail string) *refusal.Error {
	if e.Detail != "" {
		e.Detail += "; "
	}
	e.Detail += detail
	return &e
}
