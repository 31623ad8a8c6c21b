package limits

import (
	"slices"
	"time"
)

// lentLoan is the lender's record of a loan.
type lentLoan struct {
	n       int
	until   time.Duration
	to      Process
	session Session // the borrower's session; "" if it has none, or after a refused move
	state   lentState
}

type lentState int

const (
	lentOut        lentState = iota // still counted as owned, but not usable here until the loan expires
	lentMoving                      // the ledger has been asked to transfer the slots to the borrower
	lentMoved                       // transferred, so no longer owned; the borrower may not know until the loan expires
	lentMaybeMoved                  // counted as owned but never used here: a lost ledger may have transferred it
)

// loanRequest is a loan request that waits for the governor to release slots.
type loanRequest struct {
	msg  Borrow
	from Process
	end  time.Duration
}

const releaseTimeout = 300 * time.Millisecond // how long a lender waits for its governor to release slots

// requestedSlots returns the number of slots in waiting loan requests.
func (l *loans) requestedSlots() int {
	n := 0
	for _, a := range l.loanRequests {
		n += a.msg.N
	}
	return n
}

// handleBorrow handles a peer's request for a new loan or an extension. spare is the number
// of slots that this node could lend.
func (l *loans) handleBorrow(from Process, m Borrow, spare int, at sessionState) {
	if x := l.lent[m.Loan]; x != nil {
		l.extend(x, from, m, at)
		return
	}
	if m.Again || m.N <= 0 || spare <= 0 {
		l.emit(Send{from, Lend{Loan: m.Loan, Try: m.Try}})
		return
	}
	for _, a := range l.loanRequests {
		if a.msg.Loan == m.Loan {
			return
		}
	}
	m.N = min(m.N, spare)
	l.loanRequests = append(l.loanRequests, &loanRequest{m, from, at.now + releaseTimeout})
}

// extend answers a borrower's request to extend loan x. It refuses if the ledger may have
// transferred the slots to the borrower, or if this node's own right to them is ending.
func (l *loans) extend(x *lentLoan, from Process, m Borrow, at sessionState) {
	d := l.loanTime(at)
	if x.state == lentMaybeMoved && at.joined && m.Epoch != nil && *m.Epoch == at.epoch {
		x.state = lentOut // the borrower is in the new epoch, so it will ignore a transfer by the old ledger
	}
	if x.state == lentMoved || x.state == lentMaybeMoved || d <= 0 || !at.joined {
		l.emit(Send{from, Lend{Loan: m.Loan, Try: m.Try}})
		return
	}
	if m.Again && x.state == lentOut {
		x.n = min(x.n, max(m.N, 0))
	}
	x.session = m.Session
	x.until = max(x.until, l.lenderExpiry(d, at.now))
	l.emit(Send{from, Lend{m.Loan, m.Try, x.n, d}})
}

// lend answers waiting loan requests from the spare slots: those that this node owns
// and that its governor has released.
func (l *loans) lend(spare int, at sessionState) {
	for len(l.loanRequests) > 0 {
		a := l.loanRequests[0]
		k := min(a.msg.N, spare)
		d := l.loanTime(at)
		if k <= 0 && at.now < a.end && d > 0 {
			return
		}
		l.loanRequests = l.loanRequests[1:]
		if k <= 0 || d <= l.p.Loan/4 || !at.joined {
			l.emit(Send{a.from, Lend{Loan: a.msg.Loan, Try: a.msg.Try}})
			continue
		}
		x := &lentLoan{n: l.deducted(k), until: l.lenderExpiry(d, at.now), to: a.from, session: a.msg.Session}
		l.lent[a.msg.Loan] = x
		spare -= x.n
		l.emit(Send{a.from, Lend{a.msg.Loan, a.msg.Try, k, d}})
	}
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
	case lentMoved: // the borrower has learned of the move
		if m.Left == 0 {
			delete(l.lent, m.Loan)
		}
	}
}

// move marks and returns the loans whose slots the ledger should transfer to the
// borrowers.
func (l *loans) move(now time.Duration) (moves []Move) {
	for _, id := range sorted(l.lent) {
		if x := l.lent[id]; x.state == lentOut && x.session != "" && x.n > 0 && now < x.until {
			x.state = lentMoving
			moves = append(moves, Move{id, x.session, x.n})
		}
	}
	return moves
}

// settleMoves applies the ledger's reply to the loans in the state lentMoving. The loans listed in
// moved now belong to their borrowers, which get a Nudge. The others remain loans.
func (l *loans) settleMoves(moved []string) {
	for _, id := range sorted(l.lent) {
		switch x := l.lent[id]; {
		case x.state != lentMoving:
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
	again := l.moved()
	for _, x := range l.lent {
		if x.state == lentMoving || x.state == lentMoved {
			x.state = lentMaybeMoved
		}
	}
	return again
}

// mayBeMoved reports whether a lost ledger may have moved the loan to the borrower.
func (l *loans) mayBeMoved(x *lentLoan) bool {
	return x.state == lentMaybeMoved && !l.disabledRules.has(RuleMoveHold)
}
