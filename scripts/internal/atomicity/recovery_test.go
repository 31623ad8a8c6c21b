package atomicity

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A policy is a program's reaction to an error of Sluice.
type policy string

const (
	ignores         policy = "ignores errors"
	ignoresTimeouts policy = "ignores errors, and the timeouts that the node causes"
	rollsBack       policy = "rolls back after an error"
	retries         policy = "repeats a skipped request"
	resets          policy = "resets its connection after an error"
	checksFirst     policy = "checks errors until its transaction has used a table"
	startsOver      policy = "relies on XACT_ABORT to roll back after an error"
)

const (
	maxRetries = 3
	resetText  = "SELECT id FROM rates /* reset */"
)

var reset = request{
	name: resetText, key: resetText, suffix: tds.AppendUTF16(nil, resetText),
	send: func(c *tdstest.Client) error { return c.Batch(resetText, tds.StatusReset) },
}

func (p *program) choosePolicy() policy {
	if p.ignoresErrors {
		return pick(p.choices, ignores, ignoresTimeouts, ignoresTimeouts, ignoresTimeouts, retries, retries, rollsBack, resets)
	}
	chosen := pick(p.choices, ignores, ignoresTimeouts, ignoresTimeouts, retries, retries, rollsBack, resets, checksFirst)
	if (chosen == rollsBack || chosen == checksFirst) && p.xactAbort && p.mode.begin.send != nil {
		return startsOver
	}
	return chosen
}

// accepts reports whether the program continues as if the request had succeeded.
func (p *program) accepts(r result) bool {
	ignoring := p.policy == ignores || p.policy == ignoresTimeouts || p.policy == checksFirst && p.transfer.usedTable
	return r.succeeded() || ignoring && !p.disconnected && errorNumber(r.Response) >= firstSluiceError
}

// sendAndRetry runs a request. If the program's policy is to retry, it repeats the request while a wait skips it.
func (p *program) sendAndRetry(q request) result {
	r := p.send(q)
	for range maxRetries {
		waited := r.canceled || slices.Contains(waitErrors, errorNumber(r.Response))
		if p.policy != retries || p.disconnected || !r.skipped() || !waited {
			break
		}
		if r.canceled && p.xactAbort && p.transfer.begun && !p.beginAgain(q) {
			break
		}
		r = p.send(q)
	}
	return r
}

// beginAgain begins a transaction in place of the one that a timeout under XACT_ABORT has ended, and reports whether
// the program then repeats q. The program does not repeat its earlier writes, so the node must notice their loss.
func (p *program) beginAgain(q request) bool {
	t := p.transfer
	if t.intricate || p.effectOf(q) == commits {
		return false
	}
	t.aborted = true
	p.uses(newBegin)
	switch m := p.mode; {
	case m.implicit, m.managed && p.client.Transaction != 0:
		return true
	case m.begin.send != nil:
		return p.send(beginning(m.begin)).succeeded()
	default:
		return p.send(beginning(m.off)).succeeded()
	}
}

// needsItsTransaction reports whether later requests rely on something of q that the end of the transaction, or a new
// BEGIN, destroys.
func (p *program) needsItsTransaction(q request) bool {
	usesCursor := slices.Contains([]string{rpcName(tds.ProcCursorOpen), rpcName(tds.ProcCursorFetch)}, q.name)
	return usesCursor || q.name == errorCheck || p.effectOf(q) == nests || strings.Contains(q.name, "#")
}

// abandon leaves a transfer behind that the program has not committed.
func (p *program) abandon() {
	resetting := p.policy == resets && p.transfer.failed
	if !resetting || p.mode.managed { // a driver ends its own transaction before it returns a connection to its pool
		p.retry("the rollback", func() bool { return p.mode.managed && p.client.Transaction == 0 || p.accepts(p.send(p.mode.rollback)) })
	}
	if resetting {
		p.resetSession()
	}
}

// abandonWrite follows a failed write in autocommit mode.
func (p *program) abandonWrite() {
	switch {
	case p.policy == resets:
		p.resetSession()
	case p.policy == rollsBack, p.policy == retries:
		p.insist(guardedRollback)
	}
}

func (p *program) resetSession() {
	marked := len(p.history.skips) > 0
	p.insist(reset)
	p.autocommitOff = false
	p.transfer.begun = false
	p.prepared = 0
	if marked {
		p.survived = append(p.survived, resetOfMark)
	}
	p.setUp()
}
