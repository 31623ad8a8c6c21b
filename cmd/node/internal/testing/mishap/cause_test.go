package mishap

import "errors"

const (
	backendLost           = 50007
	incompleteTransaction = 50044
)

// Situations that a trial must reach.
const (
	emptyCommit        = "a commit with nothing to store"
	storedAlone        = "a write in autocommit mode"
	continuedAfterSkip = "a disconnect of a program that continues after a timeout"
	skippedUse         = "a disconnect at the timeout of USE"
	lostConnection     = "a disconnect with the server connection"
)

func delayOf(k kind) string   { return "a delay of " + string(k) }
func timeoutOf(k kind) string { return "a timeout of " + string(k) }

// A history is what has happened in a program's transaction. It models the rules of docs/reference/waits.md.
type history struct {
	holds bool // only the server knows whether the transaction has locks or writes
	wrote bool

	skippedWork  bool // a request that might write has timed out
	skippedEnd   bool // a commit has
	skippedBegin bool
	skippedState bool // a SET beside another statement has
	aborted      bool // under XACT_ABORT, the timeout of a read has ended a transaction that does not begin again by itself
}

func (h *history) rolledBack() { *h = history{} }

func (h *history) incomplete() bool {
	return h.skippedWork || h.skippedEnd || h.skippedBegin || h.skippedState || h.aborted
}

// nothingToStore reports whether the transaction is incomplete, but its commit must succeed.
func (h *history) nothingToStore() bool {
	return h.incomplete() && !h.wrote && !h.skippedEnd && !h.skippedBegin && !h.skippedState
}

// closesAt reports whether a request would continue an incomplete transaction.
func (h *history) closesAt(k kind) bool {
	switch k {
	case read, setAndRead, lock, rollback:
		return false
	case begin:
		return h.skippedWork || h.skippedEnd || h.skippedState
	case commit:
		return h.incomplete() && !h.nothingToStore()
	}
	return h.incomplete()
}

func (h *history) succeeded(k kind) {
	switch k {
	case commit, commitAndSet, rollback:
		*h = history{}
	case begin:
		h.skippedBegin = false
		h.aborted = false
	case write:
		h.holds = true
		h.wrote = true
	case lock, browse, setAndBrowse:
		h.holds = true
	}
}

func (h *history) timedOut(k kind, aborts bool) {
	switch k {
	case write, browse:
		h.skippedWork = true
	case setAndRead, setAndBrowse:
		h.skippedState = true
	case commit, commitAndSet:
		h.skippedEnd = true
	case begin:
		h.skippedBegin = true
	case read, lock:
		h.aborted = h.aborted || aborts
	}
}

// judge checks that the result of a request has a permitted cause, and adds it to the history.
func (p *program) judge(k kind, err error) {
	h := &p.history
	switch {
	case err == nil:
		if k == commit && h.nothingToStore() {
			p.seen[emptyCommit] = true
		}
		h.succeeded(k)
	case p.disconnected:
		cause := p.causeOfDisconnect(k, errorNumber(err))
		p.seen[cause] = true
		if cause == "" {
			p.violate("it is disconnected without a permitted cause, at %s", k)
		}
	case errors.Is(err, errTimeout) && p.site.outlastsTimeout():
		p.seen[timeoutOf(k)] = true
		h.timedOut(k, p.xactAbort && !p.driver.implicit())
		if k == setAndRead && p.driver.managed && p.client.Transaction == 0 {
			// XACT_ABORT has rolled back, so the driver sends no commit. A rollback loses the skipped SET.
			p.settings = p.settings[:len(p.settings)-1]
			*h = history{aborted: true}
		}
	default:
		p.violate("%s fails without a permitted cause", k)
	}
}

// causeOfDisconnect returns the cause for which the node may have disconnected the program at a request, or "".
// number is 0 if the program got no error from the node.
func (p *program) causeOfDisconnect(k kind, number int32) string {
	switch {
	case number == incompleteTransaction && p.history.closesAt(k):
		return continuedAfterSkip
	case k == use && p.site.outlastsTimeout():
		return skippedUse
	case (number == backendLost || number == 0) && p.history.holds && p.site.mishap.endsSessions:
		return lostConnection
	}
	return ""
}
