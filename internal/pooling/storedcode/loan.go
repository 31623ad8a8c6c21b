package storedcode

import (
	"context"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/pooling/roundtrip"
)

// loanAfter is how long a worker waits for a pooled connection before a client with an
// unread-code pin may run the query for it.
const loanAfter = 500 * time.Millisecond

// errStarved makes a worker stop waiting for a connection. The worker can then try another login or
// another query, which a client with an unread-code pin may be able to run for it.
var errStarved = errors.New("all connections are in use")

// Loan is a catalog query for which a worker has no connection. A client with an unread-code pin
// (a holder) can run the query in its own session, if it has the same login.
type Loan struct {
	Kind    roundtrip.Kind
	Query   string // the query text, to be passed to Batch
	Timeout time.Duration

	view       *View // the view whose login must run the query; nil: the bucket's login
	database   string
	due        time.Time
	noFallback bool // the worker cannot fall back to a pinned client's login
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

// awaitedBy reports whether the pinned client h is waiting for the query. Pinned
// clients never wait for a search of all definitions, which may take minutes.
func (l *Loan) awaitedBy(h *holder) bool {
	return l.Kind != roundtrip.CatalogSearch && slices.Contains(h.databases, l.database)
}

func (l *Loan) runnableBy(h *holder) bool {
	return l.awaitedBy(h) && l.view != nil && l.view.place.User == h.view.place.User && l.view.place.Home == h.view.place.Home
}

// post offers a worker's query to the clients with an unread-code pin, and reports whether any of
// them could run it.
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

// withdraw removes a query that post has offered. It returns false if a client
// has already taken it.
func (h *holders) withdraw(l *Loan) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.take(func(o *Loan) bool { return o == l }) != nil
}

// take removes the first loan that matches, and ends its worker's wait. The caller holds h.mu.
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

// TakeLoan returns a worker's query that this client can run, or nil. The client must run the query
// on its own connection, and then call Return.
//
// The client's lookup may be stuck behind a query that no pinned client can run. TakeLoan then
// fails that query with errStarved, so that its worker moves on, and returns nil.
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
		another := slices.ContainsFunc(h.all, l.runnableBy) // another pinned client can run the query; give it time
		return due(l) && !another && (own(l) && !l.noFallback || queued && !slices.ContainsFunc(h.all, l.awaitedBy))
	}
	if l := h.take(inTheWay); l != nil {
		l.Return(nil, connectError{errStarved})
	}
	return nil
}

// LoanDue reports whether a worker's query is waiting, so that the client
// should call TakeLoan.
func (k *Client) LoanDue() bool {
	if k.holder == nil {
		return false
	}
	h := &k.holder.view.lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.loans) > 0
}
