package storedcode

import (
	"context"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// refusedOfferTimeout is how long a worker whose login has failed waits for a pinned client to take its query.
const refusedOfferTimeout = time.Second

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

// SessionQuery is a catalog query for which a worker has no connection. A client with an unread-code pin
// (a holder) can run the query in its own session, if it has the same login.
type SessionQuery struct {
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
func (q *SessionQuery) Return(rows []string, err error) {
	q.rows, q.err = rows, err
	close(q.done)
}

// awaitedBy reports whether the pinned client h is waiting for the query. Pinned
// clients never wait for a search or a digest of all definitions, which may take minutes.
func (q *SessionQuery) awaitedBy(h *holder) bool {
	return q.Query.Kind != roundtrip.CatalogSearch && q.Query.Kind != roundtrip.CatalogDigest && slices.Contains(h.databases, q.database)
}

func (q *SessionQuery) runnableBy(h *holder) bool {
	return q.awaitedBy(h) && q.view != nil && q.view.place.User == h.view.place.User && q.view.place.Home == h.view.place.Home
}

// post records a query whose worker is about to ask for a connection.
func (h *holders) post(q *SessionQuery) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.posted = append(h.posted, q)
}

// offer lets the clients with an unread-code pin take a posted query, and reports whether any of them
// could run it.
func (h *holders) offer(q *SessionQuery) (fits bool) {
	defer h.wakeAll()
	h.mu.Lock()
	defer h.mu.Unlock()
	q.offered = true
	return slices.ContainsFunc(h.all, q.runnableBy)
}

// available reports whether clients may take q. Once one query of the bucket's login is offered, all of
// them are available: until the server has accepted that login, only one of them at a time asks the
// pool, so the others are never reported as starved. The caller holds h.mu.
func (h *holders) available(q *SessionQuery) bool {
	return q.offered || q.view == nil && slices.ContainsFunc(h.posted, func(o *SessionQuery) bool { return o.offered && o.view == nil })
}

// withdraw removes a query that post has recorded. It returns false if a client
// has already taken it.
func (h *holders) withdraw(q *SessionQuery) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.take(func(o *SessionQuery) bool { return o == q }) != nil
}

// take removes the first posted query that matches, and ends its worker's wait. The caller holds h.mu.
func (h *holders) take(matches func(*SessionQuery) bool) *SessionQuery {
	i := slices.IndexFunc(h.posted, matches)
	if i < 0 {
		return nil
	}
	q := h.posted[i]
	h.posted = slices.Delete(h.posted, i, i+1)
	q.cancelWait()
	return q
}

// TakeSessionQuery returns a worker's query that this client can run, or nil. The client must run the query
// on its own connection, and then call Return.
//
// The client's lookup may be stuck behind a query that no pinned client can run. TakeSessionQuery then
// fails that query with errStarved, so that its worker moves on, and returns nil.
func (k *Client) TakeSessionQuery() *SessionQuery {
	if k.holder == nil {
		return nil
	}
	lib := k.holder.view.lib
	size, _ := lib.pool()
	h := &lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	if q := h.take(func(q *SessionQuery) bool { return h.available(q) && q.runnableBy(k.holder) }); q != nil {
		return q
	}
	own := func(q *SessionQuery) bool { return q.awaitedBy(k.holder) }
	queued := k.holder.attemptDone != nil && len(h.posted) >= maxWorkers(size) && !slices.ContainsFunc(h.posted, own)
	inTheWay := func(q *SessionQuery) bool {
		another := slices.ContainsFunc(h.all, q.runnableBy) // another pinned client can run the query; give it time
		delaysOwnLookup := own(q) && !q.noFallback || queued && !slices.ContainsFunc(h.all, q.awaitedBy)
		return h.available(q) && !another && delaysOwnLookup
	}
	if q := h.take(inTheWay); q != nil {
		q.Return(nil, connectError{errStarved})
	}
	return nil
}

// SessionQueryDue reports whether a worker's query is on offer, so that the client
// should call TakeSessionQuery.
func (k *Client) SessionQueryDue() bool {
	if k.holder == nil {
		return false
	}
	h := &k.holder.view.lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.ContainsFunc(h.posted, h.available)
}
