package limits

import (
	"slices"
	"time"
)

// loanRequest is a peer's request for slots that waits for the governor to release them.
type loanRequest struct {
	msg      Borrow
	from     Process
	deadline time.Duration
}

// releaseTimeout is how long a request for idle slots waits for the governor to release them. A request
// for slots within the peer's fair share (Borrow.Due) waits for a quarter of Params.Loan.
const releaseTimeout = 300 * time.Millisecond

// requestedSlots returns the number of slots in waiting loan requests.
func (l *loans) requestedSlots() int {
	n := 0
	for _, r := range l.loanRequests {
		n += r.msg.N
	}
	return n
}

// handleBorrow handles a peer's request for a new loan or an extension. A new request replaces the
// peer's earlier one.
func (l *loans) handleBorrow(from Process, m Borrow, at sessionState) {
	if x := l.lent[m.Loan]; x != nil {
		l.extend(x, from, m, at)
		return
	}
	r := &loanRequest{m, from, at.now + releaseTimeout}
	if m.Again {
		l.refuse(r, "")
		return
	}
	if m.Due > 0 {
		r.deadline = max(r.deadline, at.now+l.p.Loan/4)
	}
	l.loanRequests = slices.DeleteFunc(l.loanRequests, func(x *loanRequest) bool {
		return x.msg.Loan == m.Loan || x.from == from && x.msg.Session == m.Session
	})
	l.loanRequests = append(l.loanRequests, r)
}

func (l *loans) refuse(r *loanRequest, ask Process) {
	l.emit(Send{r.from, Lend{Loan: r.msg.Loan, Try: r.msg.Try, Ask: ask}})
}

func (n *Node) mayLend() bool { return n.phase == phaseJoined && !n.quit && !n.draining }

// serveLoanRequests answers the requests for which the governor has released slots, and refuses those
// for which the node has none to give. The others wait, and reduce the governor's entitlement.
func (n *Node) serveLoanRequests(b *bucketState, at sessionState) {
	l, setAside := b.loans, 0
	l.loanRequests = slices.DeleteFunc(l.loanRequests, func(r *loanRequest) bool {
		r.msg.N = b.slotsToGive(r.msg, setAside)
		switch k := min(r.msg.N, b.spare()); {
		case r.msg.N <= 0, !n.mayLend(), n.reserveIsForAnother(b, r.from), l.loanTime(at) <= n.p.Loan/4, k <= 0 && n.now >= r.deadline:
			l.refuse(r, "")
		case k > 0:
			b.give(r, k, at)
		default:
			setAside += r.msg.N
			return false
		}
		return true
	})
}

// slotsToGive returns how many of the requested slots the node gives up, after setAside for earlier
// requests. Any peer gets the slots that no client needs. A peer below its fair share (Borrow.Due) also
// gets the slots beyond this node's fair share.
func (b *bucketState) slotsToGive(m Borrow, setAside int) int {
	have, idle := b.available()-setAside, 0
	if b.use.Waiting == 0 {
		idle = have - max(b.use.InUse, b.protected)
	}
	return min(m.N, max(idle, min(m.Due, have-b.claimed)))
}

// give answers a request with up to k spare slots. If the peer has lent slots to this node, it gets those
// back first; that is how a lender recalls a loan. Borrowed slots are never lent again (R16), so those of
// another lender go back to that lender, and the peer is told to ask that lender.
func (b *bucketState) give(r *loanRequest, k int, at sessionState) {
	l := b.loans
	if l.giveBack(k, func(x *borrowedLoan) bool { return x.from == r.from }) > 0 {
		l.refuse(r, r.from)
		return
	}
	if own := min(k, b.unlentSlots()-b.disputed); own > 0 {
		l.lend(r, own, at)
		return
	}
	var lender Process
	l.giveBack(k, func(x *borrowedLoan) bool {
		lender = x.from
		return true
	})
	l.refuse(r, lender)
}
