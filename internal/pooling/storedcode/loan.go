package storedcode

import (
	"context"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/pooling/roundtrip"
)

// loanAfter is how long a worker waits for a connection of the pool before a holder may run its query.
const loanAfter = 500 * time.Millisecond

// errStarved ends a worker's wait for a connection, so that it goes on to a query that a holder can run.
var errStarved = errors.New("all connections are in use")

// Loan is a query of a worker that has no connection. A holder with the same login can run it in its
// own session.
type Loan struct {
	Kind    roundtrip.Kind
	Query   string // the query text, to be passed to Batch
	Timeout time.Duration

	view       *View // the view whose login must run the query; nil: the bucket's login
	database   string
	due        time.Time
	noFallback bool // the worker cannot fall back to a holder's login
	cancelWait context.CancelFunc
	done       chan struct{}
	rows       []string
	err        error
}

// Return gives the worker the result, as Conn.Query would.
func (l *Loan) Return(rows []string, err error) {
	l.rows, l.err = rows, err
	close(l.done)
}

// awaitedBy reports whether a holder waits for the query. No holder waits for a search,
// which may take minutes.
func (l *Loan) awaitedBy(h *holder) bool {
	return l.Kind != roundtrip.CatalogSearch && slices.Contains(h.databases, l.database)
}

func (l *Loan) runnableBy(h *holder) bool {
	return l.awaitedBy(h) && l.view != nil && l.view.place.User == h.view.place.User && l.view.place.Home == h.view.place.Home
}

// post makes a loan available to holders, and reports whether any of them could take it.
func (h *holders) post(l *Loan) (fits bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.loans = append(h.loans, l)
	for _, member := range h.all {
		if member.wake != nil && l.due.IsZero() {
			member.wake()
		}
		fits = fits || l.runnableBy(member)
	}
	return fits
}

// withdraw removes a loan. It returns false if a holder has taken it.
func (h *holders) withdraw(l *Loan) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.take(func(o *Loan) bool { return o == l }) != nil
}

// take removes the first loan that matches, and ends its worker's wait. mu is held.
func (h *holders) take(matches func(*Loan) bool) *Loan {
	i := slices.IndexFunc(h.loans, matches)
	if i < 0 {
		return nil
	}
	l := h.loans[i]
	h.loans = slices.Delete(h.loans, i, i+1)
	l.cancelWait()
	return l
}

// TakeLoan returns a query that the holder must run and Return, or nil. If the holder's lookup is
// stuck behind a query that it cannot run, that query fails instead.
func (k *Client) TakeLoan() *Loan {
	if k.holder == nil {
		return nil
	}
	lib, now := k.holder.view.lib, time.Now()
	size, _ := lib.pool()
	h := &lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	due := func(l *Loan) bool { return lib.Exhausted() || !now.Before(l.due) }
	if l := h.take(func(l *Loan) bool { return due(l) && l.runnableBy(k.holder) }); l != nil {
		return l
	}
	own := func(l *Loan) bool { return l.awaitedBy(k.holder) }
	queued := k.holder.attemptDone != nil && len(h.loans) >= maxWorkers(size) && !slices.ContainsFunc(h.loans, own)
	inTheWay := func(l *Loan) bool {
		another := slices.ContainsFunc(h.all, l.runnableBy) // another holder can run the query, and gets time to take it
		return due(l) && !another && (own(l) && !l.noFallback || queued && !slices.ContainsFunc(h.all, l.awaitedBy))
	}
	if l := h.take(inTheWay); l != nil {
		l.Return(nil, connectError{errStarved})
	}
	return nil
}

// LoanDue reports whether TakeLoan may find something to do.
func (k *Client) LoanDue() bool {
	if k.holder == nil {
		return false
	}
	h := &k.holder.view.lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.loans) > 0
}
