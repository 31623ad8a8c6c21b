package txpool

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/actors/session/txpool/clientrecovery"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/loginvalues"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Client is the client.Service of transaction pooling. It is small, because most clients are idle.
// State that lasts for only one request is in type request.
type Client struct {
	conn     *client.Conn
	settings *Settings
	login    *backendLogin

	owner   ownership
	control control
	raised  raisedReasons
	alias   atomic.Pointer[clientAlias] // nil unless the client has fetched @@SPID; written only by the owner

	// Only the goroutine that has acquired Client.owner may use the remaining fields.
	machine        txstate.Machine // copy of control.machine as of the owner's last step
	lease          *bucket.Lease   // nil without a backend
	resumableLease *bucket.Lease   // a released lease that can be resumed until another client needs it
	state          clientstate.State
	timer          *time.Timer             // calls submitReview; nil until it is first needed
	resetHistory   *reclaim.Habit          // the application's reset history; nil if the backend is never reclaimed
	code           storedcode.Client       // the client's view of the bucket's stored code
	recovery       *clientrecovery.Session // nil: the client has no session recovery
	handles        prepared.Handles
	tran           deferred.Transaction
	resets         resets
	// sharesFrom is the connection age, in seconds, from which the client may again use backends that
	// are shared across databases. See stopSharing.
	sharesFrom             uint32
	listedAsReclaimable    bool // the client is listed in Settings.Idle
	admissionUnused        bool // the last request passed admission, but needed no backend
	inheritsExtension      bool // the request continues the previous request's extended wait
	nextStartsIdentityHold bool // the next response starts an identity hold, so that Export can save all values
}

// New returns the service of a client whose login the bucket has verified.
func New(conn *client.Conn, settings *Settings, login *Login) *Client {
	l := &backendLogin{governor: conn.Bucket().Governor, digest: login.Digest, storedLoginID: login.Kept}
	l.Key, l.Own = login.Key, loginvalues.Of(login.Login7, &login.Key, &login.Match)
	l.Mapped, l.Tool = login.Mapped, driver.IsTool(login.Login7.AppName)
	c := newClient(conn, settings, l)
	c.login.pending = login
	c.code.LogonChecked = login.LogonChecked
	c.handles.BeginAt(rand.Int32N(prepared.Elsewhere))
	return c
}

func newClient(conn *client.Conn, settings *Settings, login *backendLogin) *Client {
	c := &Client{conn: conn, settings: settings, login: login, handles: settings.Statements.NewHandles()}
	login.Policy = settings.policyFor(conn)
	c.state = clientstate.New(&login.Login, &c.machine, &c.code)
	c.setRaised(settings.Raised)
	return c
}

// Traits implements client.Service.
func (*Client) Traits() client.Traits {
	return client.Traits{AnswersAttentions: true, LeasesPerRequest: true}
}

// Start implements client.Service.
func (c *Client) Start(g bucket.Grant) {
	c.owner.acquire()
	defer c.owner.release()
	login, answer := c.login.pending, g.Answer
	c.login.pending = nil
	c.login.recordResponse(answer, login.Login7, c.conn.Version())
	c.conn.Pass.SetHome(answer.Database)
	if len(answer.Infos) > 0 {
		c.handles.Server = answer.Infos[0].Server
	}
	var features []tds.Feature
	if login.Recovery != nil {
		l := clientrecovery.Login{Login7: login.Login7, Keys: login.Recovery, Answer: answer, Defaults: &c.login.Base}
		var state statement.State
		session, resumed, feature, err := clientrecovery.Begin(l, &state)
		if err != nil {
			c.conn.Refuse(c.conn.Error(refusal.NotRecovered, err, ""))
			return
		}
		c.state.Adopt(state)
		c.recovery = session
		answer = resumed
		features = []tds.Feature{feature}
	}
	c.conn.Accept(client.Acceptance{Tokens: answer.Append(nil, login.Login7, features...), PacketSize: answer.PacketSize, Movable: c.recovery != nil})
}

// session returns the server session of the client's backend.
func (c *Client) session() *serversession.Session {
	return serversession.Of(c.lease.Conn, c.settings.Statements, &c.login.Policy.Habits.Setups)
}

// serverWire returns the leased connection.
func (c *Client) serverWire() *packets.Conn { return &c.session().Wire }

// publishPins publishes the pins to operators and metrics.
func (c *Client) publishPins() {
	c.conn.Pins.Set(c.state.Pins(), c.settings.Pins)
	c.publishTables() // after the pins, so that a client whose tables are in use again never appears to have no state
}

// step applies an event to the state machine.
func (c *Client) step(e txstate.Event) (d txstate.Decision) {
	d, c.machine = c.control.step(e)
	switch {
	case c.machine.Stage() == txstate.Over:
		// Keep the recorded transaction state: after a timeout, the connection outlives its
		// transaction.
	case c.machine.Open() || c.state.OutOfStep():
		c.conn.SetTransaction(client.OpenTransaction)
	case c.machine.Deferred() && c.tran.Released():
		c.conn.SetTransaction(client.ReleasedTransaction)
	case c.machine.Deferred():
		c.conn.SetTransaction(client.EmptyTransaction)
	default:
		c.conn.SetTransaction(client.NoTransaction)
	}
	return d
}

// stepKind applies an event that has only a kind to the state machine.
func (c *Client) stepKind(kind txstate.Kind) txstate.Decision {
	return c.step(txstate.Event{Kind: kind})
}

// BackendLost implements client.Service.
func (c *Client) BackendLost(l *bucket.Lease) {
	c.submit(func() {
		if c.lease == l {
			c.review(idlepolicy.Lost)
		}
	})
}

// Interrupt implements client.Service.
func (c *Client) Interrupt(final bool) {
	c.control.unblock(final, c.conn.Host().Grace)
	if final {
		c.submit(func() { c.login.dropStoredLogin(c.conn.Bucket()) })
	}
}

// Close implements client.Service. The Client releases its own backend.
func (c *Client) Close(how bucket.GiveBack) bucket.GiveBack {
	if b := c.control.close(how); b != nil {
		c.conn.Go(b.Abort)
	}
	c.submit(func() {
		c.stepKind(txstate.EvClosed)
		c.endIdle()
		c.handles.Close()
		c.code.Close()
		c.moveAlias(nil)
		c.state.DiscardTables()
		c.publishTables()
		if how == bucket.Unused { // if the client still holds a backend, it has been used, so close it
			c.release(bucket.Broken, c.conn.Now())
		} else {
			c.release(how, c.conn.Now())
		}
	})
	return how
}

// Finish implements client.Service.
func (c *Client) Finish(done func()) { c.submit(done) }

// Stage implements client.Service.
func (c *Client) Stage() string {
	m := c.control.current()
	return m.Stage().String()
}
