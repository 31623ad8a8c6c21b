package mishap

import (
	"errors"
	"time"
)

// newWorkPause is the idle time after which a skipped read refuses no more writes.
const newWorkPause = 2 * time.Second

const (
	noTransaction         = 3902
	backendLost           = 50007
	incompleteTransaction = 50044
)

// Situations that a trial must reach.
const (
	emptyCommit        = "a commit that fails after a skipped write"
	refusedWrite       = "a write that is refused after a skipped request"
	storedAlone        = "a write in autocommit mode"
	continuedAfterSkip = "a disconnect of a program that continues after a timeout"
	lostConnection     = "a disconnect with the server connection"
)

func delayOf(k kind) string   { return "a delay of " + string(k) }
func timeoutOf(k kind) string { return "a timeout of " + string(k) }

// A history is what has happened in a program's transaction. It models the rules of docs/reference/waits.md, as far as
// they permit errors. The audit shows whether the node has refused enough.
type history struct {
	holds bool // only the server knows whether the transaction has locks or writes

	skippedWork  bool      // a request other than a lone SET has timed out or was refused
	nested       bool      // a COMMIT may be meant for an inner transaction
	skippedState bool      // a USE was skipped; no rollback makes up for that
	skippedRead  bool      // a commit does not make up for that
	lastSkip     time.Time // plus the time that requests have taken since
}

func (h *history) ended() {
	*h = history{skippedState: h.skippedState, skippedRead: h.skippedRead, lastSkip: h.lastSkip}
}

func (h *history) incomplete() bool { return h.skippedWork || h.skippedState || h.skippedRead }

// waited records a request that has just ended, and had begun at the given time.
func (h *history) waited(start time.Time) {
	h.skippedRead = h.skippedRead && start.Sub(h.lastSkip) < newWorkPause
	h.lastSkip = h.lastSkip.Add(time.Since(start))
}

func (h *history) succeeded(k kind) {
	switch k {
	case commit, commitAndSet, rollback:
		h.skippedRead = h.skippedRead && k != rollback
		h.ended()
	case nest:
		h.nested = true
	case write, lock, browse, setAndBrowse:
		h.holds = true
	}
}

func (h *history) skipped(k kind) {
	h.skippedWork = h.skippedWork || k != set
	h.nested = h.nested || k == begin || k == nest
	h.skippedState = h.skippedState || k == use
	h.skippedRead = h.skippedRead || k == read || k == setAndRead || k == lock
	h.lastSkip = time.Now()
}

// judge checks that the result of a request has a permitted cause, and adds it to the history.
func (p *program) judge(k kind, err error) {
	h := &p.history
	refused := errorNumber(err) == incompleteTransaction && h.incomplete()
	switch {
	case err == nil:
		h.succeeded(k)
	case p.disconnected:
		cause := p.causeOfDisconnect(k, errorNumber(err))
		p.seen[cause] = true
		if cause == "" {
			p.violate("it is disconnected without a permitted cause, at %s", k)
		}
	case errors.Is(err, errTimeout) && p.site.outlastsTimeout():
		p.seen[timeoutOf(k)] = true
		h.skipped(k)
	case refused && k == unnest: // the outer commit must fail too
		h.holds = false
	case refused && k == commit:
		p.seen[emptyCommit] = true
		h.ended()
	case refused && (k == write || k == writeAlone || k == browse || k == setAndBrowse):
		p.seen[refusedWrite] = true
		h.skipped(k)
	case errorNumber(err) == noTransaction && k == commit && p.seen[emptyCommit], errorNumber(err) == noTransaction && p.xactAbort && h.incomplete():
		h.ended() // the inner commit or the timeout has ended the transaction
	default:
		p.violate("%s fails without a permitted cause", k)
	}
}

// causeOfDisconnect returns the cause for which the node may have disconnected the program at a request, or "".
// number is 0 if the program got no error from the node.
func (p *program) causeOfDisconnect(k kind, number int32) string {
	h := &p.history
	losesStep := k == commitAndSet || (k == commit || k == unnest) && h.nested || k == commit && p.driver.beginsItself && p.habit.switches()
	switch {
	case number == incompleteTransaction && (h.skippedState || h.skippedWork && losesStep):
		return continuedAfterSkip
	case (number == backendLost || number == 0) && p.history.holds && p.site.mishap.endsSessions:
		return lostConnection
	}
	return ""
}
