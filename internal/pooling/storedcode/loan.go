package storedcode

import (
	"context"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/pooling/roundtrip"
)

// refusedLoanTimeout is how long a worker whose login has failed waits for a pinned client to take its query.
const refusedLoanTimeout = time.Second

type starvedKey struct{}

// Starved tells the worker that the pool may have no connection for the Login.Connect call with this
// context. Clients with an unread-code pin may then run the query. Starved does not block.
func Starved(ctx context.Context) {
	if offer, ok := ctx.Value(starvedKey{}).(func()); ok {
		offer()
	}
}

// errStarved makes a worker stop waiting for a connection. The worker can then try another login or
// another query, which a client with an unread-code pin may be able to run for it.
var errStarved = errors.New("all connections are in use")

// Loan is a catalog query for which a worker has no connection. A client with an unread-code pin
// (a holder) can run the query in its own session, if it has the same login.
type Loan struct {
	Query   Query
	Timeout time.Duration

	view       *View // the view whose login must run the query; nil: the bucket's login
	database   string
	offered    bool // clients may take the query, because the pool is starved or the login has failed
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
// clients never wait for a search or a digest of all definitions, which may take minutes.
func (l *Loan) awaitedBy(h *holder) bool {
	return l.Query.Kind != roundtrip.CatalogSearch && l.Query.Kind != roundtrip.CatalogDigest && slices.Contains(h.databases, l.database)
}

func (l *Loan) runnableBy(h *holder) bool {
	return l.awaitedBy(h) && l.view != nil && l.view.place.User == h.view.place.User && l.view.place.Home == h.view.place.Home
}

// post records a query whose worker is about to ask for a connection.
func (h *holders) post(l *Loan) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.loans = append(h.loans, l)
}

// offer lets the clients with an unread-code pin take a posted query, and reports whether any of them
// could run it.
func (h *holders) offer(l *Loan) (fits bool) {
	defer h.wakeAll()
	h.mu.Lock()
	defer h.mu.Unlock()
	l.offered = true
	return slices.ContainsFunc(h.all, l.runnableBy)
}

// available reports whether clients may take l. Once one query of the bucket's login is offered, all of
// them are available: until the server has accepted that login, only one of them at a time asks the
// pool, so the others are never reported as starved. The caller holds h.mu.
func (h *holders) available(l *Loan) bool {
	return l.offered || l.view == nil && slices.ContainsFunc(h.loans, func(o *Loan) bool { return o.offered && o.view == nil })
}

// withdraw removes a query that post has recorded. It returns false if a client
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
	lib := k.holder.view.lib
	size, _ := lib.pool()
	h := &lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	if l := h.take(func(l *Loan) bool { return h.available(l) && l.runnableBy(k.holder) }); l != nil {
		return l
	}
	own := func(l *Loan) bool { return l.awaitedBy(k.holder) }
	queued := k.holder.attemptDone != nil && len(h.loans) >= maxWorkers(size) && !slices.ContainsFunc(h.loans, own)
	inTheWay := func(l *Loan) bool {
		another := slices.ContainsFunc(h.all, l.runnableBy) // another pinned client can run the query; give it time
		return h.available(l) && !another && (own(l) && !l.noFallback || queued && !slices.ContainsFunc(h.all, l.awaitedBy))
	}
	if l := h.take(inTheWay); l != nil {
		l.Return(nil, connectError{errStarved})
	}
	return nil
}

// LoanDue reports whether a worker's query is on offer, so that the client
// should call TakeLoan.
func (k *Client) LoanDue() bool {
	if k.holder == nil {
		return false
	}
	h := &k.holder.view.lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.ContainsFunc(h.loans, h.available)
}
