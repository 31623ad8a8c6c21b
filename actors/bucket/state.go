package bucket

import (
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket/internal/logins"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/tds"
)

// Digest identifies a login's credentials without revealing them.
type Digest = logins.Digest

// Request is a session's request for a backend connection.
type Request struct {
	Session   actor.ID
	Key       backend.Key
	Digest    Digest
	Login     *tds.Login7 // what to send should a new connection be needed
	Dedicated bool        // only a slot is wanted; the session dials by itself
	// AnswerOnly means that a connection is wanted only if there is no other way to
	// answer the login: with proven credentials Grant.Answer will do.
	AnswerOnly bool
	// Trusted means that the session has logged in here. Any idle connection of its
	// key fits, and Login may be nil: what it was is kept for as long as the
	// server does not refute it.
	Trusted bool
	// HostName, if set, replaces the host name of the stored login. That login is then
	// the one that was stored under Key without a host name.
	HostName string
	// OwnAppName overrides Key.OtherApps: only a connection with Key.AppName fits.
	OwnAppName bool
	// LoginDatabase, if set, is the database of the stored login. Key then names the one to log
	// in to, see backend.Key.Neutral.
	LoginDatabase string
	// Print is the fingerprint of the settings that the connection should have.
	// Of idle ones the session's own is preferred, then one that has them.
	Print uint64
	// SameConn means that the session asks for what it left in its own connection, which
	// is looked for however long that has been idle.
	SameConn bool
	// AtOnce means that the session has something else to do than to wait: where it
	// would have to queue, it is answered with ErrNotNow.
	AtOnce bool
	// Background marks the node's own work, which is served before clients. See background.go.
	Background bool
	// From is the address of a client that logs in.
	From string
	// Process identifies the client's process, 0 if it is unknown. See reserve.go.
	Process uint32
	// Tenant is whose requests this one takes turns with, and User another account
	// whose connections are limited.
	Tenant, User Tenant

	arrived  time.Time
	deadline time.Time     // of waiting in the queue
	answerBy time.Time     // of a login, whatever it waits for; zero: there is no such time
	order    uint64        // place in the order of arrival
	waited   time.Duration // in the queue
	queued   bool          // in the queue
	reply    actor.Reply[Grant]
	cancel   func()       // ends the death watch
	died     func(*Lease) // tells the session that its backend is gone
	gone     bool         // the session has stopped or was answered
	yielded  bool         // a login for it was given up for others
	use
	group     *keyGroup    // while it is in the queue
	overtaken time.Time    // when another request first took its turn; zero if none has
	dialing   atomic.Int64 // since when a connection is being opened for it, in Unix nanoseconds; 0: none is
}

// GiveBack is the state in which a lease's connection comes back.
type GiveBack int

// States of a returned connection.
const (
	Unused GiveBack = iota // nothing was sent on it: as good as new
	Used                   // in step with the server; must be cleaned
	Known                  // in step, and Conn.Session says in what state: for shared connections
	Broken                 // unknown state, or dead: must be closed
	Gone                   // already closed by the session (dedicated leases)
)

// Settings are those of a bucket. All but Limit can change without touching a
// connection.
type Settings struct {
	Limit             int // open connections at most, unless an Entitle says otherwise
	Reserve           int // of Limit, those that are used only while no request completes
	MinIdle           int // idle ones kept from expiring
	MaxIdleTime       time.Duration
	MaxLifetime       time.Duration
	CheckEvery        time.Duration // health check of idle connections
	MaxParallelLogins int
	LoginRate         int           // logins started per second; 0: unlimited
	RefuseEarly       bool          // requests that would hardly be served in time
	FailedLogins      int           // per user and address before throttling; 0: unlimited
	ReverifyAfter     time.Duration // age at which credentials count as unproven
}

// state is the governor without goroutines, sockets or a clock: every method
// takes what happened and returns what is to be done. Its invariant: conns.open
// counts every connection from before it is dialled until its close is
// complete, and never exceeds the limit in force when it was raised.
type state struct {
	set    Settings
	now    time.Time // of the last message that had one
	oldest time.Time // connections born before are closed when given back
	closed bool      // gives nothing out any more
	paused bool      // gives nothing out for now

	pending map[actor.ID]*Request // without an answer, by session: each has one at most
	arrived uint64                // requests so far

	// Each of the others has one job. What its methods need besides it is an argument.
	conns     connections
	queue     waitList
	accounts  *accounts
	entitled  entitlement
	logins    *logins.Cache
	throttle  *logins.Throttle
	lockout   *logins.Lockout
	stall     stall
	reach     reach
	rate      logins.RateLimiter
	pace      pace
	loginAt   time.Time // when the latest doAwaitLogin fires
	demandAt  time.Time // when demandDue comes
	minIdle   minIdle
	vacancies vacancies
}

// effect is something the shell has to do.
type effect interface{ effect() }

type (
	// doGrant answers a request with a lease.
	doGrant struct {
		req   *Request
		lease *Lease
	}
	// doAnswer answers a login without a lease.
	doAnswer struct {
		req    *Request
		answer *backend.Answer
	}
	// doRefuse answers a request with an error.
	doRefuse struct {
		req *Request
		err error
	}
	// doDial opens a connection.
	doDial struct{ dial *dial }
	// doClose closes a connection; then is told back with closed.
	doClose struct {
		conn *backend.Conn
		then *Request // waits for the slot
		why  string
		cut  bool // at once, instead of in order
	}
	// doClean cleans or checks a connection.
	doClean struct {
		conn  *backend.Conn
		check bool
	}
	// doCancelled counts a request that has left the queue before its time.
	doCancelled struct{ req *Request }
	// doTellDied tells a session that its backend is gone.
	doTellDied struct{ lease *Lease }
)

func (doGrant) effect()     {}
func (doAnswer) effect()    {}
func (doRefuse) effect()    {}
func (doDial) effect()      {}
func (doClose) effect()     {}
func (doClean) effect()     {}
func (doCancelled) effect() {}
func (doTellDied) effect()  {}

// newState returns the state of a bucket with an empty queue, which the shell replaces by
// one that is an actor.
func newState(set Settings) *state {
	waiting := queue.NewState[*Request](0)
	s := &state{
		pending:   map[actor.ID]*Request{},
		conns:     newConnections(),
		queue:     waitList{inQueue: func(f func(*queue.State[*Request])) { f(waiting) }, groups: keyGroups{byKey: map[backend.Key]*keyGroup{}}},
		accounts:  newAccounts(),
		entitled:  entitlement{acked: true},
		logins:    logins.NewCache(),
		throttle:  logins.NewThrottle(),
		lockout:   logins.NewLockout(),
		reach:     newReach(),
		vacancies: newVacancies(),
	}
	s.apply(set)
	return s
}

// apply stores settings and passes them on to the parts that keep their own.
func (s *state) apply(set Settings) {
	s.set = set
	s.logins.SetMaxAge(set.ReverifyAfter)
	s.throttle.Configure(set.FailedLogins, set.ReverifyAfter)
	s.rate.SetRate(set.LoginRate, s.now)
}
