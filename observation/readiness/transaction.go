package readiness

import (
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

// LongIdle is the time after which a client counts as idle in its transaction. A shorter time is a gap between two
// statements.
const LongIdle = 200 * time.Millisecond

// minTimeout is the earliest cancel that may be a command timeout. Most drivers count that timeout in whole seconds,
// from before they send the request.
const minTimeout = 900 * time.Millisecond

// Control is what a request asks of its client's transaction.
type Control uint8

// The values of Control.
const (
	Continues Control = iota
	Begins            // it begins a transaction while none is open
	Commits
	RollsBack // also to a savepoint, or by a reset
)

// Outcome describes a completed request.
type Outcome struct {
	Control       Control
	Transactional bool // it ran in a transaction that a later request is to end
	Open          bool // it leaves a transaction open that has run a statement
	Edits         bool // its own SQL writes or locks rows
	Failed        bool // the server returned an error
	Canceled      bool // the client canceled it before any response
	Protected     bool // the client has ignores_errors
	// Waited is the time until the response began, or until the cancel.
	Waited time.Duration
}

func (o *Outcome) timedOut() bool { return o.Canceled && o.Waited >= minTimeout }

func (o *Outcome) cancels() Cancels {
	switch {
	case o.timedOut():
		return Cancels{Count: 1, Timeouts: 1, Shortest: o.Waited, Longest: o.Waited}
	case o.Canceled:
		return Cancels{Count: 1}
	}
	return Cancels{LongestWait: o.Waited}
}

// Pause describes the transaction of a client between two requests. It is zero while the client is busy.
type Pause struct {
	Obstacle readonly.Obstacle // why the transaction would keep its connection
	Long     bool              // the pause has lasted for LongIdle
}

// transaction follows one client's transactions, and decides what to count.
type transaction struct {
	// failed outlasts a transaction that the server has rolled back, because the client may continue as if it had not.
	failed  bool
	current openTransaction
}

// openTransaction is zero while the client has no transaction, or an empty one.
type openTransaction struct {
	open, edited bool
	idle         idleKind // as of the last long pause
	// These say what the transaction has been counted as.
	afterRead, unproven, kept bool
}

// idleKind is why an idle transaction keeps its connection.
type idleKind uint8

const (
	notKept idleKind = iota
	openEdit
	possibleEdit
	pinnedInTransaction
)

// finish applies a request, and returns the increase of the counts.
func (t *transaction) finish(o *Outcome) (n Transactions) {
	if o.Control == Commits && t.failed {
		n.CommitsAfterError = 1
		n.UnprotectedCommits = int64(oneIf(!o.Protected))
	}
	if o.Control != Continues {
		t.failed = false
	}
	failed := o.Failed || o.timedOut()
	if failed && o.Transactional {
		n.Failed = once(&t.failed)
	}
	if o.Open || n.Failed > 0 {
		n.Count = once(&t.current.open)
	}
	t.current.edited = t.current.edited || o.Edits && !failed
	if !o.Open {
		t.current = openTransaction{}
	}
	return n
}

// pause applies a pause, and returns the increase of the counts.
func (t *openTransaction) pause(p Pause) (n Transactions) {
	switch {
	case !t.open, !p.Long, p.Obstacle == readonly.CodeNotYetRead:
	case p.Obstacle == readonly.Pinned:
		t.idle = pinnedInTransaction
	case t.edited:
		t.idle = openEdit
	case p.Obstacle == readonly.None:
		t.idle = notKept
		n.OpenAfterRead = once(&t.afterRead)
	case p.Obstacle.Inspectable():
		t.idle = possibleEdit
		n.OpenAfterRead = once(&t.afterRead)
		n.Unproven = once(&t.unproven)
	default:
		t.idle = possibleEdit
		n.OpenAfterRead = once(&t.afterRead)
		n.Kept = once(&t.kept)
	}
	return n
}

// mayBeFoundEmpty reports whether an inspection might release the transaction during the pause.
func (t *openTransaction) mayBeFoundEmpty(p Pause) bool { return !t.edited && p.Obstacle.Inspectable() }

// counted returns what the present transaction has been counted as.
func (t *transaction) counted() Transactions {
	return Transactions{
		Count: int64(oneIf(t.current.open || t.failed)), Failed: int64(oneIf(t.failed)),
		OpenAfterRead: int64(oneIf(t.current.afterRead)), Unproven: int64(oneIf(t.current.unproven)), Kept: int64(oneIf(t.current.kept)),
	}
}

// once sets a flag, and returns 1 if it was not set before.
func once(flag *bool) int64 {
	n := oneIf(!*flag)
	*flag = true
	return int64(n)
}
