package txpool

import (
	"context"
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// Clients keep their backends until their stored code is known. If such clients fill the pool, no lookup gets
// a connection. The node then runs the lookup's catalog queries in those clients' sessions. A storedcode.SessionQuery
// is one such query.

var errUnexpectedResult = errors.New("session: the client's options have changed the result of a catalog query")

// runLookup runs a catalog query that has no other connection, if that cannot disturb the client. next is
// the request that waits for the result, or nil. open means that the server has a transaction.
//
// The query's SET options last only for its own scope, and it generates no identity value.
func (c *Client) runLookup(next *request, open bool) error {
	if !c.code.SessionQueryDue() || !c.mayRunLookup(next, open) {
		return nil
	}
	link := c.idleLink(idleQueryTimeout)
	defer link.close()
	link.untimed = open // a cancel could roll back the transaction
	server, values := &link.prober, c.state.Values()
	transaction, batch := c.machine.Transaction(), storedcode.BatchInTransaction
	switch {
	case next != nil:
		server = next.prober()
	case open:
		if saved, err := values.SaveAll(&link.Session.Values, server, transaction); !saved {
			return err
		}
	default:
		transaction, batch = 0, storedcode.Batch
		if err := values.SaveRowCount(&link.Session.Values, server); !query.Answered(err) {
			return err
		}
	}
	offered := c.code.TakeSessionQuery()
	if offered == nil {
		return nil
	}
	link.inCatalogQuery = !open
	link.timeout = offered.Timeout
	rows, whole, err := server.Texts(offered.Query.Kind, transaction, batch(offered.Query), storedcode.MaxResponse)
	offered.Return(rows, lookupError(err, whole))
	if errors.Is(err, query.ErrCancelled) && next == nil {
		return link.WithdrawCancelReport()
	}
	return err
}

// mayRunLookup reports whether runLookup is safe: the session must be fit for a catalog query, and the client
// must lose no value, such as @@ERROR, that it can still read.
func (c *Client) mayRunLookup(next *request, open bool) bool {
	if next == nil {
		return c.state.MayRunLookup(open, c.conn.Age()) && (!open || c.resets.pending == 0)
	}
	return c.state.RunsCatalogQueries() && !next.queryWouldInterfere()
}

// lookupError returns the error that the catalog query would have had on a connection of its own.
func lookupError(err error, whole bool) error {
	switch {
	case errors.Is(err, query.ErrCancelled):
		return context.DeadlineExceeded
	case errors.Is(err, tds.ErrNotScalar):
		return errUnexpectedResult
	case err == nil && !whole:
		return storedcode.ErrTooLong
	}
	return err
}

// followCode requests the lookups for which the client keeps its backend, and reports whether one is in
// progress. wake is called when that lookup ends, or needs to run a query on the client's backend.
func (c *Client) followCode(wake func()) (reading bool) {
	if calls := c.state.Calls(); len(calls) > 0 {
		return c.code.Follow(calls, wake)
	}
	return c.code.FollowReads(c.state.Reads(), wake)
}

// runLookupsWhile waits for the client's lookups between two requests, and runs any of their queries that
// need its backend. It returns when waits returns false, or at the deadline.
func (c *Client) runLookupsWhile(open bool, deadline time.Time, waits func(wake func()) bool) error {
	woken := newSignal()
	for waits(woken.notify) && time.Now().Before(deadline) {
		if err := c.runLookup(nil, open); !query.Answered(err) {
			return err
		}
		woken.await(lookupRetryInterval, nil)
	}
	return nil
}

// runIdleLookup runs a catalog query in the client's session (the step idlepolicy.RunLookup). If the client's next
// request needs another backend, no later review follows, so runIdleLookup waits for the whole lookup.
func (c *Client) runIdleLookup(cause idlepolicy.Cause) error {
	if cause != idlepolicy.NeedsOther && cause != idlepolicy.NeedsTables {
		c.followCode(c.waker())
		return c.runLookup(nil, c.machine.Open())
	}
	defer c.code.Unfollow()
	return c.runLookupsWhile(true, time.Now().Add(storedcode.MaxWait), func(wake func()) bool {
		o, _ := c.code.CheckReads(c.state.Reads())
		return o == readonly.CodeNotYetRead && c.followCode(wake)
	})
}
