package limits

import (
	"fmt"
	"time"
)

// loans tracks the slots of one bucket that nodes lend each other while the ledger
// cannot grant any (R16). lend.go has the lender's side, and borrow.go the borrower's.
type loans struct {
	*lending
	bucket string

	lent         map[string]*lentLoan // loans to peers, by loan ID
	loanRequests []*loanRequest       // peers' requests that wait for the governor to release slots

	borrowedLoans     map[string]*borrowedLoan // loans from peers, by loan ID
	borrowing         *pendingBorrow
	lenders           lenders
	abandonedRequests map[string]*pendingBorrow // loan requests that timed out, but may still be answered
	idleSince         time.Duration             // since when some borrowed slots have been unneeded; 0 if none is
	// ended maps the ID of each ended loan to its lender, until all connections that used
	// the loan are closed.
	ended map[string]Process
}

// lending is the state shared by the loans of all buckets.
type lending struct {
	p             Params
	disabledRules ruleSet
	emit          func(Effect)
	requestSeq    uint64 // sequence number of the last loan request
	prober        prober
}

func newLending(p Params, emit func(Effect)) *lending {
	return &lending{p: p, emit: emit}
}

func (c *lending) newLoans(bucket string) *loans {
	return &loans{
		lending: c, bucket: bucket, lent: map[string]*lentLoan{}, borrowedLoans: map[string]*borrowedLoan{},
		lenders: lenders{offers: map[Process]offer{}}, abandonedRequests: map[string]*pendingBorrow{}, ended: map[string]Process{},
	}
}

// none reports whether there is no loan, and no request for one.
func (l *loans) none() bool {
	return l.borrowing == nil && len(l.lent)+len(l.loanRequests)+len(l.borrowedLoans)+len(l.abandonedRequests)+len(l.ended) == 0
}

// lentSlots returns the number of owned slots that are lent.
func (l *loans) lentSlots() int {
	n := 0
	for _, x := range l.lent {
		if x.state != lentMoved {
			n += x.n
		}
	}
	return n
}

// slotsInState returns the number of slots in the loans to peers that are in a state.
func (l *loans) slotsInState(state lentState) int {
	n := 0
	for _, x := range l.lent {
		if x.state == state {
			n += x.n
		}
	}
	return n
}

// borrowed returns the number of slots borrowed from peers.
func (l *loans) borrowed() int {
	n := 0
	for _, x := range l.borrowedLoans {
		n += x.n
	}
	return n
}

// recalled returns the number of borrowed slots that their lenders want back.
func (l *loans) recalled() int {
	n := 0
	for _, x := range l.borrowedLoans {
		if x.recalled {
			n += x.n
		}
	}
	return n
}

// expire ends the borrowed and lent loans that have expired, and abandons a loan request that has
// timed out. The spare argument counts the slots that the governor has released. If the node loses
// more borrowed slots than that, expire emits a Note, because connections will be aborted.
//
// The result counts the lent slots that came back but must not be used, because a lost ledger may
// have transferred them to the borrower.
func (l *loans) expire(now time.Duration, spare int) (disputed int) {
	for _, id := range sorted(l.borrowedLoans) {
		x := l.borrowedLoans[id]
		if now < x.until-l.p.Guard() {
			continue
		}
		l.end(id)
		if spare -= x.n; spare < 0 {
			l.emit(Note{NoteLoanLost, fmt.Sprintf("bucket %s: a loan of %d slots from %s was not renewed; aborting the connections that use them", l.bucket, x.n, x.from.Name())})
		}
	}
	for id, x := range l.lent {
		if now < x.until || x.state == lentMoving {
			continue
		}
		delete(l.lent, id)
		if l.mayBeMoved(x) {
			disputed += x.n
		}
	}
	if w := l.borrowing; w != nil && now-w.sent > lendTimeout {
		l.recordRefusal(w.from, now)
		l.borrowing = nil
		l.abandonedRequests[w.loanID] = w
	}
	return disputed
}

// nextDeadline returns the earliest deadline of any loan or loan request.
func (l *loans) nextDeadline() time.Duration {
	at := time.Duration(1<<63 - 1)
	if l.borrowing != nil {
		at = l.borrowing.sent + lendTimeout
	}
	for _, r := range l.loanRequests {
		at = min(at, r.deadline)
	}
	for _, x := range l.borrowedLoans {
		at = min(at, x.until-l.p.Guard(), x.nextRefresh)
	}
	for _, x := range l.lent {
		if x.state != lentMoving {
			at = min(at, x.until)
		}
	}
	return at
}

// handleSessionEnd drops the loans and requests that depend on this node's session.
func (l *loans) handleSessionEnd() {
	clear(l.lent)
	l.loanRequests = nil
	for id, x := range l.borrowedLoans {
		if l.disabledRules.loanEndsWithSession(x.session) {
			l.end(id)
		}
	}
}
