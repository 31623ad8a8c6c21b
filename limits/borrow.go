package limits

import (
	"fmt"
	"maps"
	"time"
)

// borrowedLoan is the borrower's record of a loan.
type borrowedLoan struct {
	n     int
	until time.Duration
	from  Process
	// session is this node's session, as named in the loan request. The ledger may
	// have moved the loan to that session, so the loan must not outlive it.
	session     Session
	try         int
	sent        map[int]time.Duration // send time of each unanswered extension request, by attempt number
	nextRefresh time.Duration         // when to ask the lender for an extension
	recalled    bool                  // the lender wants the slots back
	noLedger    bool                  // set for a new loan, then copied from each refresh's Borrow.NoLedger; see refresh
}

// pendingBorrow is a pending request for a new loan.
type pendingBorrow struct {
	loanID string
	from   Process
	slots  int
	sent   time.Duration
	// session is this node's session, as named in the request; see borrowedLoan.session.
	session Session
}

const (
	lendTimeout        = 500 * time.Millisecond // timeout for a lender's reply
	idleLoanHeartbeats = 1                      // heartbeats for which an unneeded loan is kept
)

// borrow asks a peer for slots. due is how many of them are within this node's fair share (see updateClaim). No other
// request may be pending.
func (l *loans) borrow(from Process, slots, due int, at sessionState) {
	l.requestSeq++
	w := &pendingBorrow{loanID: fmt.Sprintf("%s-%d", at.session, l.requestSeq), from: from, slots: slots, sent: at.now, session: at.owner()}
	l.borrowing = w
	l.emit(Send{from, Borrow{Loan: w.loanID, Bucket: l.bucket, N: slots, Session: w.session, Due: min(max(due, 0), slots), NoLedger: at.noLedger}})
}

func (l *loans) recordRefusal(p Process, now time.Duration) { l.lenders.refused(p, now+l.p.Loan/4) }

// expects reports whether a Lend for the loan concerns this bucket.
func (l *loans) expects(loan string) bool {
	_, abandoned := l.abandonedRequests[loan]
	return abandoned || l.borrowedLoans[loan] != nil || l.borrowing != nil && l.borrowing.loanID == loan
}

// refresh asks lenders to extend the loans whose refresh is due. Once this node can use the ledger, it also refreshes
// the loans with noLedger set, so that their lenders can transfer the slots.
func (l *loans) refresh(at sessionState) {
	for _, id := range sorted(l.borrowedLoans) {
		x := l.borrowedLoans[id]
		if at.now < x.nextRefresh && (!x.noLedger || at.noLedger) {
			continue
		}
		x.noLedger = at.noLedger
		x.try++
		x.sent[x.try] = at.now
		x.nextRefresh = at.now + l.p.Loan/4
		m := Borrow{Loan: id, Try: x.try, Bucket: l.bucket, N: x.n, Again: true, NoLedger: at.noLedger}
		if at.joined {
			x.session = at.session
			epoch := at.epoch
			m.Session, m.Epoch = at.session, &epoch
		}
		l.emit(Send{x.from, m})
	}
}

// handleLend handles the reply to a loan request or a refresh.
func (l *loans) handleLend(from Process, m Lend, at sessionState) {
	if x := l.borrowedLoans[m.Loan]; x != nil {
		sent, ok := x.sent[m.Try]
		if !ok || m.N < x.n {
			return // not extended: the loan keeps its expiry time
		}
		x.until = max(x.until, l.loanEnd(sent, m.For, at.now))
		x.recalled = m.Recall
		// Later requests stay: if the lender is slow, their replies are still to come.
		maps.DeleteFunc(x.sent, func(try int, _ time.Duration) bool { return try <= m.Try })
		return
	}
	if w := l.borrowing; w != nil && w.loanID == m.Loan {
		l.borrowing = nil
		l.acceptLoan(w, from, m, at)
		return
	}
	if w := l.abandonedRequests[m.Loan]; w != nil {
		delete(l.abandonedRequests, m.Loan)
		l.acceptLoan(w, from, m, at)
	}
}

// acceptLoan starts using the loan that w requested. It gives the loan back to the lender if the session has
// changed, or if the loan would expire before an extension that takes as long as this reply did.
func (l *loans) acceptLoan(w *pendingBorrow, from Process, m Lend, at sessionState) {
	until := l.loanEnd(w.sent, m.For, at.now)
	switch {
	case m.N <= 0 && m.Ask != "":
		l.lenders.redirect(from, m.Ask, w.slots, at.now+l.p.Loan/4)
		return
	case m.N <= 0:
		l.recordRefusal(from, at.now)
		return
	case until-l.p.Guard() <= at.now+(at.now-w.sent), w.session != at.owner() && l.disabledRules.loanEndsWithSession(w.session):
		l.emit(Send{from, Return{m.Loan, 0}})
		return
	}
	l.borrowedLoans[m.Loan] = &borrowedLoan{n: m.N, until: until, from: from, session: w.session, sent: map[int]time.Duration{}, nextRefresh: w.sent + l.p.Loan/4, noLedger: true}
}

// loanEnd returns when a loan expires for the borrower. It counts from when the request
// was sent, so that the loan expires here before it does at the lender (R16).
func (l *loans) loanEnd(sent, d, now time.Duration) time.Duration {
	if l.disabledRules.has(RuleLoanSend) {
		sent = now
	}
	return sent + minusDrift(d)
}

// usableUntil returns when the node must start closing connections on borrowed slots. That is one
// guard time before the first loan expires. If a loan is tied to the node's session, it is no later
// than at.fenceAt.
func (l *loans) usableUntil(at sessionState) time.Duration {
	until := time.Duration(1<<63 - 1)
	for _, x := range l.borrowedLoans {
		until = min(until, x.until-l.p.Guard())
		if x.session != "" {
			until = min(until, at.fenceAt)
		}
	}
	return until
}

// returnUnneeded gives back the recalled slots, and those that have been unneeded for idleLoanHeartbeats
// heartbeats. The room argument counts the slots that the node does not need, without the recalled ones.
//
// Only spare slots, which the governor has released, can be given back. The result is the number of
// slots that the governor has yet to release.
func (l *loans) returnUnneeded(room, spare int, now time.Duration) (retire int) {
	spare -= l.giveBack(spare, func(x *borrowedLoan) bool { return x.recalled })
	idle := min(room, l.borrowed()-l.recalled())
	switch {
	case idle <= 0:
		l.idleSince = 0
	case l.idleSince == 0:
		l.idleSince = now
	case now-l.idleSince >= idleLoanHeartbeats*l.p.Heartbeat:
		retire = idle - l.giveBack(min(idle, spare), func(*borrowedLoan) bool { return true })
	}
	return retire + l.recalled()
}

// giveBack returns up to the given number of spare slots to the lenders of the selected loans. The
// result is the number that it has returned.
func (l *loans) giveBack(spare int, selected func(*borrowedLoan) bool) (given int) {
	for _, id := range sorted(l.borrowedLoans) {
		x := l.borrowedLoans[id]
		k := min(x.n, spare-given)
		if k <= 0 || !selected(x) {
			continue
		}
		x.n -= k
		given += k
		if x.n == 0 {
			delete(l.borrowedLoans, id)
		}
		l.emit(Send{x.from, Return{id, x.n}})
	}
	return given
}

// end stops the use of a loan. returnEnded notifies the lender later.
func (l *loans) end(id string) {
	l.ended[id] = l.borrowedLoans[id].from
	delete(l.borrowedLoans, id)
}

// returnEnded notifies the lenders of ended loans. All connections that used those
// loans must be closed.
func (l *loans) returnEnded() {
	for _, id := range sorted(l.ended) {
		l.emit(Send{l.ended[id], Return{id, 0}})
	}
	clear(l.ended)
}

// returnAll gives every loan back to its lender. All connections must be closed.
func (l *loans) returnAll() {
	for _, id := range sorted(l.borrowedLoans) {
		l.emit(Send{l.borrowedLoans[id].from, Return{id, 0}})
	}
	clear(l.borrowedLoans)
	l.returnEnded()
}

// convertToOwned ends a loan whose slots the ledger has transferred to this node. It tells the
// lender, and returns the number of slots for the caller to count as owned. Any later reply from
// the lender about this loan is ignored.
func (l *loans) convertToOwned(id string) int {
	delete(l.abandonedRequests, id)
	if l.borrowing != nil && l.borrowing.loanID == id {
		l.borrowing = nil
	}
	x := l.borrowedLoans[id]
	if x == nil {
		return 0
	}
	delete(l.borrowedLoans, id)
	l.emit(Send{x.from, Return{id, 0}})
	return x.n
}

// forgetAbandoned forgets abandoned requests that can no longer be answered.
func (l *loans) forgetAbandoned(now time.Duration) {
	for id, w := range l.abandonedRequests {
		if now-w.sent > 2*l.p.Loan {
			delete(l.abandonedRequests, id)
		}
	}
}
