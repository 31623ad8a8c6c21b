package limits

import (
	"slices"
	"time"
)

// lentLoan is the lender's record of a loan.
type lentLoan struct {
	n        int
	began    time.Duration
	noLedger bool // the borrower cannot use the ledger now, so the slots must not be transferred to it
	until    time.Duration
	to       Process
	session  Session // the borrower's session; "" if it has none, or after a refused move
	state    lentState
	returned bool // the borrower returned all slots while the transfer was unanswered
}

type lentState int

const (
	lentOut        lentState = iota // still counted as owned, but not usable here until the loan expires
	lentMoving                      // the ledger has been asked to transfer the slots to the borrower
	lentMoved                       // transferred, so no longer owned; the borrower may not know until the loan expires
	lentMaybeMoved                  // counted as owned but never used here: a lost ledger may have transferred it
)

// extend answers a borrower's request to extend loan x. It refuses if a lost ledger may have
// transferred the slots to the borrower, or if this node's own right to them is ending.
//
// After a transfer, the slots belong to the borrower's session, and the loan ends with that session.
// It is extended until the borrower learns of the transfer.
func (l *loans) extend(x *lentLoan, from Process, m Borrow, at sessionState) {
	d := l.loanTime(at)
	if x.state == lentMaybeMoved && at.joined && m.Epoch != nil && *m.Epoch == at.epoch {
		x.state = lentOut // the borrower is in the new epoch, so it will ignore a transfer by the old ledger
	}
	if x.state == lentMaybeMoved || x.state != lentOut && m.Session != x.session || d <= 0 || !at.joined {
		l.emit(Send{from, Lend{Loan: m.Loan, Try: m.Try}})
		return
	}
	if m.Again && x.state == lentOut {
		x.n = min(x.n, max(m.N, 0))
	}
	x.session = m.Session
	x.noLedger = m.NoLedger
	x.until = max(x.until, l.lenderExpiry(d, at.now))
	l.emit(Send{from, Lend{Loan: m.Loan, Try: m.Try, N: x.n, For: d, Recall: at.draining}})
}

// lend lends k slots, which this node owns and its governor has released.
func (l *loans) lend(r *loanRequest, k int, at sessionState) {
	m, d := r.msg, l.loanTime(at)
	l.lent[m.Loan] = &lentLoan{n: l.deducted(k), began: at.now, until: l.lenderExpiry(d, at.now), to: r.from, session: m.Session, noLedger: m.NoLedger}
	l.emit(Send{r.from, Lend{Loan: m.Loan, Try: m.Try, N: k, For: d}})
}

// deducted returns how many slots the lender stops using when it lends k slots. That is k, unless a
// test disables RuleLoanFirst.
func (l *loans) deducted(k int) int {
	if l.disabledRules.has(RuleLoanFirst) {
		return 0
	}
	return k
}

// loanTime returns the longest duration for a loan made now. A loan must end before the
// lender's own right to the slots does.
func (l *loans) loanTime(at sessionState) time.Duration {
	if l.disabledRules.has(RuleLoanEnd) {
		return l.p.Loan
	}
	return min(l.p.Loan, at.fenceAt-at.now)
}

// lenderExpiry returns when the lender may reuse slots that it lends now for the duration d. It
// adds the keep-alive timeout to d: if the borrower vanishes, SQL Server keeps the borrower's
// connections for that long. A live borrower returns the slots sooner, once it has closed its
// connections.
func (l *loans) lenderExpiry(d, now time.Duration) time.Duration {
	until := now + plusDrift(d)
	if !l.disabledRules.has(RuleLoanServer) {
		until += l.p.KeepAlive
	}
	return until
}

// lentUntil returns the time until which peers may use lent slots, or 0 if none are
// lent.
func (l *loans) lentUntil() time.Duration {
	var until time.Duration
	for _, x := range l.lent {
		until = max(until, x.until)
	}
	return until
}

// handleReturn takes back the slots that a borrower no longer uses.
func (l *loans) handleReturn(m Return) {
	x := l.lent[m.Loan]
	if x == nil {
		return
	}
	switch x.state {
	case lentOut:
		x.n = min(x.n, max(m.Left, 0))
		if x.n == 0 {
			delete(l.lent, m.Loan)
		}
	case lentMoving:
		x.returned = x.returned || m.Left == 0
	case lentMoved: // the borrower has learned of the move
		if m.Left == 0 {
			delete(l.lent, m.Loan)
		}
	}
}

// transferable returns the loans whose slots the ledger should transfer to the borrowers. The lender
// cannot take slots back while a transfer is unanswered. So the ledger must have replied to the lender
// since the loan began, and the borrower must reach the ledger too.
func (l *loans) transferable(lastReplyAt, now time.Duration) (ids []string) {
	for id, x := range l.lent {
		running := x.state == lentOut && x.n > 0 && now < x.until
		bothReachLedger := lastReplyAt >= x.began && x.session != "" && !x.noLedger
		if running && bothReachLedger {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// startMove starts the transfer of a loan.
func (l *loans) startMove(id string) Move {
	x := l.lent[id]
	x.state = lentMoving
	return Move{id, x.session, x.n}
}

// settleMoves applies the ledger's reply to the loans in the state lentMoving. The loans listed in
// moved now belong to their borrowers, which get a Nudge. The others remain loans, unless they
// have been returned.
func (l *loans) settleMoves(moved []string) {
	for _, id := range sorted(l.lent) {
		switch x := l.lent[id]; {
		case x.state != lentMoving:
		case x.returned:
			delete(l.lent, id)
		case slices.Contains(moved, id):
			x.state = lentMoved
			l.emit(Send{x.to, Nudge{[]string{l.bucket}}})
		default:
			x.state = lentOut
			x.session = "" // do not retry the move
		}
	}
}

// handleLedgerLoss marks every loan with a pending or finished transfer as lentMaybeMoved. It is
// called when the epoch changes, because the lender cannot tell what the borrower knows. A borrower
// that heard of the transfer reports the slots as its own. One that did not uses the loan until it
// expires.
//
// The result is the number of slots in finished transfers. The caller counts them as owned again.
func (l *loans) handleLedgerLoss() int {
	again := l.slotsInState(lentMoved)
	for _, x := range l.lent {
		if x.state == lentMoving || x.state == lentMoved {
			x.state = lentMaybeMoved
			x.returned = false
		}
	}
	return again
}

// mayBeMoved reports whether a lost ledger may have moved the loan to the borrower.
func (l *loans) mayBeMoved(x *lentLoan) bool {
	return x.state == lentMaybeMoved && !l.disabledRules.has(RuleMoveHold)
}
