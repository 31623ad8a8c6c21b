package txpool

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// The node's own queries run over a serversession.Link. During a request they may take as long as
// the client waits, because they may need a lock. Between requests they have a deadline.

// openLink initializes l to run the node's queries on the client's backend.
func (c *Client) openLink(l *serversession.Link, walker *tds.Walker, by serversession.Supervisor) {
	m := c.conn.Bucket().Metrics
	l.Session = c.session()
	l.Wire = c.serverWire()
	l.PacketSize = c.lease.Conn.Answer.PacketSize
	l.Walker = walker
	l.Supervisor = by
	l.Meters = serversession.Meters{Resets: m.Resets, Replays: m.Replays, RoundTrips: m.RoundTrips}
}

// link returns the link on which the node runs its own queries for this request.
func (r *request) link() *serversession.Link {
	r.client.openLink(&r.attempt.queries, &r.response.walker, (*requestSupervisor)(r))
	r.attempt.queries.Awaited = r.response.writtenAt.IsZero()
	return &r.attempt.queries
}

// prober returns the Prober of the request's link, without an allocation.
func (r *request) prober() *query.Prober {
	r.attempt.prober = r.link().Prober()
	return &r.attempt.prober
}

// checkAlive verifies, at most once, that a newly acquired backend is still connected.
func (r *request) checkAlive() error {
	unchecked := r.attempt.needsLivenessCheck
	r.attempt.needsLivenessCheck = false
	if unchecked && !r.client.lease.Conn.Alive() {
		return packets.ErrNotSilent
	}
	return nil
}

// stopsSetup reports whether the error of a query ends the setup: the request is canceled, or its backend is unusable.
func stopsSetup(err error) bool { return errors.Is(err, query.ErrCancelled) || !query.Answered(err) }

// requestSupervisor cancels the node's query when the client stops waiting for its request.
type requestSupervisor request

var errServerUnresponsive = errors.New("session: the server did not acknowledge a cancellation")

// Begin implements serversession.Supervisor.
func (s *requestSupervisor) Begin(sends bool) error {
	r, c := (*request)(s), s.client
	if sends {
		if err := r.checkAlive(); err != nil {
			return err
		}
		r.watchClient(c.conn.Now())
	}
	if !c.control.beginQuery(s.pollAt()) {
		return query.ErrCancelled
	}
	return nil
}

// pollAt returns when to check that the client is still connected. That is needed only while its
// request is incomplete, because no goroutine can read from the client then.
func (s *requestSupervisor) pollAt() time.Time {
	if s.msg.received() {
		return time.Time{}
	}
	return time.Now().Add(s.client.conn.Host().Grace)
}

// Overdue implements serversession.Supervisor.
func (s *requestSupervisor) Overdue(cancelled bool) (cancel bool, err error) {
	c := s.client
	if !s.msg.received() && c.conn.Left() {
		c.stepKind(txstate.EvLeft)
	}
	cancel, ok := c.control.queryOverdue(cancelled, s.pollAt())
	if !ok {
		return false, errServerUnresponsive
	}
	if r := (aside{(*request)(s)}); !cancel && !cancelled && r.takeOffer() {
		return r.accept(), nil
	}
	return cancel, nil
}

// End implements serversession.Supervisor.
func (s *requestSupervisor) End(kind roundtrip.Kind, result *query.Result, resets bool, err error) {
	s.client.control.endQuery()
	if kind == roundtrip.RestoreError && result.Error != nil && result.Error.Class < resourceClass && !result.Transaction.RolledBack {
		s.attempt.raisedError, result = true, new(query.Result) // the error is intended
	}
	s.client.noteQueryResult(kind, result)
	if result.Transaction.RolledBack && s.client.machine.Open() {
		s.attempt.rolledBack = true
	}
	s.attempt.queryCanceled = s.attempt.queryCanceled || errors.Is(err, query.ErrCancelled)
	(*request)(s).traceBatch(kind.String())
	if kind.Sender() == roundtrip.ByTables { // the text of an error can quote a row
		return
	}
	if result.Error != nil {
		s.attempt.queryFailure = roundtrip.Failure{Purpose: kind.Purpose(), Err: result.Error}
	}
	s.client.reportQuery(kind.Purpose(), result, resets, err)
}

// idleQueryTimeout bounds how long the client's next request may have to wait for an idleLink.
const idleQueryTimeout = 5 * time.Second

var errIdleTimeout = errors.New("session: the server did not answer a query in time")

// idleLink runs the node's queries while the client has no request. It also implements
// serversession.Supervisor for them.
type idleLink struct {
	serversession.Link
	client         *Client
	timeout        time.Duration
	inCatalogQuery bool // the link runs a catalog query
	// untimed means that the query has no timeout: it waits for a stalled server, as the client's own query
	// would. timeout is then only the interval at which the link checks whether to give up.
	untimed bool
	walker  tds.Walker
	prober  query.Prober
}

var idleLinks = sync.Pool{New: func() any { return new(idleLink) }}

// idleLink returns a link that the caller must close.
func (c *Client) idleLink(timeout time.Duration) *idleLink {
	l := idleLinks.Get().(*idleLink)
	c.openLink(&l.Link, &l.walker, l)
	l.client = c
	l.timeout = timeout
	l.prober = l.Prober()
	return l
}

// untimedLink returns an idleLink whose queries are never canceled.
func (c *Client) untimedLink() *idleLink {
	l := c.idleLink(idlepolicy.MaxInterval)
	l.untimed = true
	return l
}

func (l *idleLink) close() {
	l.Link = serversession.Link{}
	l.client = nil
	l.inCatalogQuery = false
	l.untimed = false
	idleLinks.Put(l)
}

// Begin implements serversession.Supervisor.
func (l *idleLink) Begin(bool) error {
	return l.client.lease.Conn.Net.SetReadDeadline(time.Now().Add(l.timeout))
}

// Overdue implements serversession.Supervisor.
func (l *idleLink) Overdue(cancelled bool) (cancel bool, err error) {
	if c := l.client; l.untimed && !c.conn.Closed() && !c.conn.Left() && !c.lease.Conn.Retired() {
		return false, l.Begin(false)
	}
	if cancelled || !l.inCatalogQuery {
		return false, errIdleTimeout
	}
	return true, l.client.lease.Conn.Net.SetReadDeadline(time.Now().Add(catalogCancelTimeout))
}

// End implements serversession.Supervisor.
func (l *idleLink) End(kind roundtrip.Kind, result *query.Result, resets bool, err error) {
	_ = l.client.lease.Conn.Net.SetReadDeadline(time.Time{})
	l.client.noteQueryResult(kind, result)
	if !l.inCatalogQuery { // storedcode.Library reports failed catalog queries itself
		l.client.reportQuery(kind.Purpose(), result, resets, err)
	}
}

// catalogCancelTimeout is how long a server may take to acknowledge that a catalog query was
// cancelled. If it expires, the client loses its session.
const catalogCancelTimeout = time.Minute

var errNoMessage = errors.New("the server reported a failure without a message")

// reportQuery logs and counts a query of the node if it has failed. err is the connection error, if
// any.
func (c *Client) reportQuery(why roundtrip.Purpose, result *query.Result, resets bool, err error) {
	if resets {
		c.reportRefusedReset(&result.Summary)
	}
	switch {
	case result.Error != nil:
		err = result.Error
	case errors.Is(err, query.ErrCancelled), err != nil && c.conn.Closed():
		return // not a failure: the client has cancelled or disconnected
	case err != nil:
	case result.Failed:
		err = errNoMessage
	default:
		return
	}
	database := cmp.Or(c.state.Settings().Database(), c.conn.Pass.CurrentDatabase())
	c.conn.Bucket().Metrics.Failures.Report(roundtrip.Failure{Purpose: why, Database: database, User: c.login.Key.User, Err: err})
}

// reportRefusedReset tells the bucket if the server has refused a reset, because the login may
// have been disabled or its password changed.
func (c *Client) reportRefusedReset(found *response.Summary) {
	if found.RefusedReset(c.conn.Version()) {
		c.login.Policy.Server.ResetRefused()
		_ = c.conn.Bucket().Governor.Tell(bucket.ResetRefused{User: c.login.Key.User, Number: found.Number()})
	}
}
