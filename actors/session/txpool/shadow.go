package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/loginvalues"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/tds"
)

// Shadow runs a Client on copies of the packets of a client in session pooling, for observe mode.
// The Client makes every decision. The Shadow replaces only its I/O: it passes the packets in
// (shadowrequest.go), grants a backend that does not exist, assumes the answers to the node's queries
// (shadowserver.go), and reads stored code with the bucket's login (shadowcode.go).
//
// A Shadow never blocks. It belongs to one goroutine at a time.
type Shadow struct {
	client   *Client
	observer Observer
	lease    bucket.Lease // belongs to no bucket
	server   assumedServer
	code     shadowCode
	current  shadowRequest
	cause    obstacleCause
	tables   shadowTables

	ownValues       statement.LoginValues // those that the simulated backend would have; see followNames
	matchesHostName bool                  // every client needs backends with its own host name
}

// Observer runs a Shadow, and receives its results.
type Observer interface {
	// MayRead reports whether the bucket can spare a connection for reading stored code.
	MayRead() bool
	// Wake asks for a call of Shadow.Review. Any goroutine may call it, and it must not block.
	Wake()
	// Ran receives the verdict on each request, and on stored code that was read after it had run.
	Ran(*statement.Verdict)
	// Called reports a call of a stored procedure.
	Called()
	// Unread reports a procedure that is assumed to have no effect, because it could not be read.
	Unread(statement.Reference)
	// TablesRefused reports whether the self-check for saved tables has failed for the client's login.
	TablesRefused() bool
}

// NewShadow returns the Shadow of a client that has logged in. conn is from client.StandIns. No client
// in transaction pooling may use the settings or their statement store.
func NewShadow(conn *client.Conn, settings *Settings, hello *tds.Login7, match *backend.Match, answer *backend.Answer, observer Observer) *Shadow {
	login := new(backendLogin)
	login.Key = backend.Key{User: hello.UserName, Database: hello.Database}
	if match.AppName {
		login.Key.AppName, login.Key.OtherApps = hello.AppName, match.OtherApps
	}
	login.Tool = driver.IsTool(hello.AppName)
	login.Own = loginvalues.Of(hello, &login.Key, match)
	login.recordResponse(answer, hello, conn.Version())
	// Session pooling does not probe the server's traits, but no server announces transactions in TDS 7.1.
	login.Traits.Silent = login.Traits.Silent || !conn.Version().AtLeast(tds.V72)
	c := newClient(conn, settings, login)
	s := &Shadow{client: c, observer: observer, matchesHostName: match.HostName}
	s.server.client = c
	s.code = shadowCode{Client: &c.code, shadow: s}
	s.lease.Conn = &backend.Conn{Key: login.Key, Answer: answer}
	s.lease.Conn.Key.HostName = login.Own.HostKey() // so that the client never needs another backend
	s.lease.Conn.Key.ProcessID = hello.ClientPID
	s.session().Assumed = &s.server
	c.state = clientstate.New(&login.Login, &c.machine, &s.code)
	c.handles.UseServerNumbers()
	s.code.prefetch()
	return s
}

// shadow returns the Shadow that runs the Client, or nil outside observe mode.
func (c *Client) shadow() *Shadow {
	if code, ok := c.state.Code().(*shadowCode); ok {
		return code.shadow
	}
	return nil
}

func (s *Shadow) session() *serversession.Session {
	return serversession.Of(s.lease.Conn, s.client.settings.Statements, nil)
}

// attach gives the client the simulated backend, in place of request.acquire.
func (s *Shadow) attach(want *statement.Settings) {
	c := s.client
	c.stepKind(txstate.EvGranted)
	c.lease = &s.lease
	c.state.Attach(c.session(), uint64(c.conn.Owner().ID()), 0, want)
}

// detach takes the simulated backend from the client, in place of Client.detach.
func (s *Shadow) detach() {
	c := s.client
	c.code.Unfollow()
	c.state.Detach(false)
	c.session().Prepared.Forget()
	c.session().Recovery.Reset()
	c.lease = nil
}

// IdleState describes what an idle client would hold in transaction pooling.
type IdleState struct {
	Reason idlepolicy.Reason // why the client would keep its backend
	Pins   []statement.Pin   // valid until the next call of the Shadow
	// NewTables are the pins of the #tables that would be saved for the first time. They are not among Pins.
	NewTables   []statement.Pin
	WhyNotSaved statement.TableObstacle
	// Obstacle is why a transaction that has been idle for readiness.LongIdle cannot be released. Cause is the
	// statement responsible.
	Obstacle readonly.Obstacle
	Cause    string
	// Episode changes with the transaction or the Cause, so that repeated reports of one obstacle count once;
	// see readiness.Cause.
	Episode uint32
	Pause   readiness.Pause
	// Unsure means that the result depends on stored code that could not be read.
	Unsure bool
	// Due is the time after which Review must be called again; 0: never.
	Due time.Duration
	// Queries is the number of probe queries since the last call of Review.
	Queries int
}

// Review takes the steps that are due for an idle client, and returns the result.
func (s *Shadow) Review() IdleState {
	c := s.client
	s.code.follow()
	idleFor := c.conn.Age() - c.state.IdleSince()
	s.code.assumesUnreadHarmless = idleFor >= storedcode.MaxWait
	d, _ := c.review(idlepolicy.Observed)
	var h IdleState
	if s.saveTables(&h) {
		d, _ = c.review(idlepolicy.Observed)
	}
	s.code.assumesUnreadHarmless = false
	if !c.machine.Open() && (!c.machine.Deferred() || !c.tran.Released()) {
		s.code.assumedReadOnly = false
	}
	h.Reason, h.Pins = c.state.Reason(), c.state.Pins()
	h.Unsure = s.code.calledUnread || s.code.assumedReadOnly
	h.Queries, s.server.queries = s.server.queries, 0
	var cause string
	if !d.Obstacle.Temporary() {
		cause = s.causeOf(d.Obstacle)
	}
	switch {
	case d.Reason == idlepolicy.Pinned, d.Reason == idlepolicy.UnreadCode: // observe mode makes one attempt to read code
	case d.Obstacle.Temporary():
		h.Due = d.After
	case idleFor < readiness.LongIdle:
		h.Due = readiness.LongIdle - idleFor
	default:
		h.Obstacle = d.Obstacle
		h.Cause = cause
		h.Episode = s.cause.changes + 1
	}
	if s.hasUsedTransaction() {
		s.describePause(&h, d.Obstacle, idleFor)
	}
	return h
}

// describePause sets h.Pause for a client that is idle in a transaction, which may have been released.
func (s *Shadow) describePause(h *IdleState, o readonly.Obstacle, idleFor time.Duration) {
	if o == readonly.None && s.code.assumedReadOnly {
		o = readonly.UnreadableCode
	}
	next := idlepolicy.MinIdle
	if idleFor >= idlepolicy.MinIdle {
		h.Pause = readiness.Pause{Obstacle: o, Long: idleFor >= readiness.LongIdle}
		next = readiness.LongIdle
	}
	if left := next - idleFor; left > 0 && (h.Due == 0 || left < h.Due) {
		h.Due = left
	}
}

// Close frees the client's statements.
func (s *Shadow) Close() {
	s.endRequest()
	s.session().Prepared.Forget()
	s.client.handles.Close()
	s.client.code.Close()
}
