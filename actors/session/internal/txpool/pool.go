// Package txpool serves a client in transaction pooling: it has a backend only during a request,
// a transaction, or while a pin holds state of it there.
//
// A request passes these steps, in the files of the same names: serve reads it, judge analyzes it,
// acquire gets a backend, prepare resets and restores that, relay runs the request, conclude and
// settle find out what it left, and release gives the backend back. Package txstate decides
// which step comes next.
//
// A Pool's fields belong to one goroutine at a time (owner.go), which therefore takes no lock.
// Attentions, disconnects and timeouts reach a running request through control.go.
package txpool

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/modules" //nolint:staticcheck // for the deprecated field
	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/clientrecovery"
	"sluice.internal/sluice.git/actors/session/internal/deferred"
	"sluice.internal/sluice.git/actors/session/internal/lastvalues"
	"sluice.internal/sluice.git/actors/session/internal/serverstate"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/storedcode"
	"sluice.internal/sluice.git/tds"
)

// Settings are what the clients of one bucket and configuration share in transaction pooling.
type Settings struct {
	Judge      statement.Judge
	Statements *prepared.Store
	// StoredCode has the definitions of procedures and triggers; nil: they are taken as Judge says.
	StoredCode *storedcode.Library
	// Code is used if StoredCode is nil.
	//
	// Deprecated: set StoredCode.
	Code *modules.Library
	// QueueTimeout is how long a request waits for the definitions of code that its client has run.
	QueueTimeout time.Duration
	// Linger is how long a backend waits for the client's next request after an INSERT, in case
	// that reads the identity value (pool.identity_hold, see hold). With 0 it does not wait, and
	// identity values are not saved.
	Linger time.Duration
	Pins   client.PinMetrics // nil: not counted
	// Transactions is how to treat a server that might not announce them.
	Transactions Announcing
	// Silenced are reasons that do not pin. Raised are kinds of requests that pin although their
	// state could be restored.
	Silenced, Raised statement.ReasonSet
	Idle             *reclaim.Clients // that may give way to others; nil: none does

	readBacks    readBacks
	levelAtReset atomic.Int32 // see level.go

	narrowReadBack atomic.Bool // see query.Prober.ReadBack
	valueUsers     valueUsers
}

func (s *Settings) library() *storedcode.Library {
	if s.StoredCode != nil {
		return s.StoredCode
	}
	return s.Code.Core()
}

// Pool is the client.Service of transaction pooling. It is small, because most clients are idle.
// What only a request needs is in request.
type Pool struct {
	conn     *client.Conn
	settings *Settings
	login    *backendLogin
	died     func(*bucket.Lease) // the bucket calls it when a backend is lost

	owner   ownership
	control control

	// The rest belongs to the owner.
	core       txstate.Machine // a copy, as of the owner's last step
	pending    *Login          // until Start
	lease      *bucket.Lease   // nil without a backend
	server     packets.Conn    // of the lease
	resting    *bucket.Lease   // released, but can be resumed until another client needs it
	hold       hold
	state      statement.State         // of the client's session
	recovery   *clientrecovery.Session // nil: the client has no session recovery
	handles    prepared.Handles
	tran       deferred.Transaction
	resets     resets
	learned    observations
	outOfStep  bool                  // a response could not be parsed
	needs      statement.LoginValues // it uses only backends that have its own
	inferred   serverstate.Inferred
	sharesFrom uint32 // seconds after it connected, see stopSharing
	values     lastvalues.Client
	code       storedcode.Client

	reclaiming reclaiming
}

// New returns the service of a client whose login the bucket has verified.
func New(conn *client.Conn, settings *Settings, login *Login) *Pool {
	p := newPool(conn, settings, &backendLogin{governor: conn.Bucket().Governor, key: login.Key, digest: login.Digest, kept: login.Kept, own: ownValuesOf(login)})
	p.pending = login
	p.handles.BeginAt(rand.Int32N(prepared.Elsewhere))
	return p
}

func newPool(conn *client.Conn, settings *Settings, login *backendLogin) *Pool {
	return &Pool{conn: conn, settings: settings, login: login, values: lastvalues.New(), died: conn.Owner().BackendDied, handles: settings.Statements.NewHandles()}
}

// Traits implements client.Service.
func (*Pool) Traits() client.Traits {
	return client.Traits{AnswersAttentions: true, LeasesPerRequest: true}
}

// Start implements client.Service.
func (p *Pool) Start(g bucket.Grant) {
	p.owner.acquire()
	defer p.owner.release()
	login, answer := p.pending, g.Answer
	p.pending = nil
	p.login.learn(answer, login.Login7, p.conn.Version())
	p.conn.Pass.SetHome(answer.Database)
	if len(answer.Infos) > 0 {
		p.handles.Server = answer.Infos[0].Server
	}
	var features []tds.Feature
	if login.Recovery != nil {
		l := clientrecovery.Login{Login7: login.Login7, Keys: login.Recovery, Answer: answer, Defaults: &p.login.base}
		session, resumed, feature, err := clientrecovery.Begin(l, &p.state)
		if err != nil {
			p.conn.Refuse(p.conn.Error(refusal.NotRecovered, err, ""))
			return
		}
		p.recovery, answer, features = session, resumed, []tds.Feature{feature}
	}
	p.conn.Accept(client.Acceptance{Tokens: answer.Append(nil, login.Login7, features...), PacketSize: answer.PacketSize, Movable: p.recovery != nil})
}

// step applies an event to the state machine.
func (p *Pool) step(e txstate.Event) (d txstate.Decision) {
	d, p.core = p.control.step(e)
	switch {
	case p.core.Stage() == txstate.Over: // after a timeout, the client outlives its pool and its transaction
	case p.core.Open() || p.outOfStep:
		p.conn.SetTransaction(client.OpenTransaction)
	case p.core.Deferred():
		p.conn.SetTransaction(client.EmptyTransaction)
	default:
		p.conn.SetTransaction(client.NoTransaction)
	}
	return d
}

// on is step for an event without details.
func (p *Pool) on(kind txstate.Kind) txstate.Decision { return p.step(txstate.Event{Kind: kind}) }

// BackendLost implements client.Service.
func (p *Pool) BackendLost(l *bucket.Lease) {
	p.owner.submit(func() {
		if p.lease != l {
			return
		}
		if d := p.on(txstate.EvDied); d.Act == txstate.ActCut {
			p.conn.BackendFailed(p.conn.Loss(l, nil), false)
		} else if d.Release {
			p.releaseIdle(d.How)
		}
	})
}

// Interrupt implements client.Service.
func (p *Pool) Interrupt(final bool) {
	p.control.unblock(final, p.conn.Host().Grace)
	if final {
		p.owner.submit(func() { p.login.leave(p.conn.Bucket()) })
	}
}

// Close implements client.Service. The Pool releases its own backend.
func (p *Pool) Close(how bucket.GiveBack) bucket.GiveBack {
	if b := p.control.close(how); b != nil {
		p.conn.Go(b.Abort)
	}
	p.owner.submit(func() {
		p.on(txstate.EvClosed)
		p.reclaiming.withdraw(p)
		p.hold.stop()
		p.handles.Close()
		p.code.Close()
		if how == bucket.Unused { // which a backend that is still held cannot be
			p.release(bucket.Broken, p.conn.Now())
		} else {
			p.release(how, p.conn.Now())
		}
	})
	return how
}

// Finish implements client.Service.
func (p *Pool) Finish(done func()) { p.owner.submit(done) }

// Stage implements client.Service.
func (p *Pool) Stage() string {
	m := p.control.current()
	return m.Stage().String()
}
