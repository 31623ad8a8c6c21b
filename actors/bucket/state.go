package bucket

import (
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// Digest identifies a login's credentials without revealing them.
type Digest = logins.Digest

// Request is a session's request for a backend connection.
type Request struct {
	Session actor.ID
	Key     backend.Key
	Digest  Digest
	Login   *tds.Login7 // sent if a new connection is needed
	// Credential is the credential with which to open a connection, if Key.Holder is set. A Trusted
	// request leaves it nil, and the bucket fills in the newest credential of Key.Holder before it
	// dials.
	Credential credential.Credential
	// Outlast means that the connection must not expire before Credential does.
	Outlast   bool
	Dedicated bool // the session needs only a slot, and dials itself
	// AnswerOnly means that the session needs only a login response. With verified
	// credentials it gets Grant.Answer instead of a connection.
	AnswerOnly bool
	// Trusted means that the session has already logged in to this bucket, so any idle connection
	// with the same pool key will do. Login may then be nil: the bucket has a stored copy, which it
	// keeps until the server refuses that login.
	Trusted bool
	// HostName, if set, is the host name to send instead of the one in the bucket's stored login.
	// The bucket then ignores Key.HostName when it looks up that login.
	HostName string
	// Logon is set in a client's login if the server's logon triggers must see its host name.
	Logon LogonCheck
	// OwnAppName overrides Key.OtherApps: only a connection with Key.AppName can serve the request.
	OwnAppName bool
	// Negotiated, if set, describes what the server agreed to at the session's login (see
	// backend.Answer.Negotiated). A connection that got the same result can serve the request, even
	// if it asked for different features.
	Negotiated string
	// Language, if set, is backend.Answer.Language of the session's login. A connection that got the
	// same language can serve the request, even if it asked for another.
	Language string
	// LoginDatabase is the database that the client's login named. It is set if the connection is
	// to log in to another database, such as master (see backend.Key.Neutral). The bucket needs it
	// to find the stored login.
	LoginDatabase string
	// DefaultDatabase is set instead of LoginDatabase if the stored login names no database.
	DefaultDatabase bool
	// Print is the fingerprint of the settings that the connection should have.
	// The session's previous connection is preferred, then one with these
	// settings.
	Print uint64
	// SameConn means that the session needs values that it left on its previous connection. The
	// bucket then searches the whole idle stack for that connection.
	SameConn bool
	// AtOnce means that the request fails with ErrNotNow instead of waiting in
	// the queue. A Background request then also fails if the node has no background slot.
	AtOnce bool
	// IdleOnly means that a Background request fails with ErrNotNow unless it can have an idle connection.
	IdleOnly bool
	// WasAccepted means that the server accepted the bucket's own login the last time, as a login of the server.
	WasAccepted bool
	// Pins means that the session is expected to keep the connection after its request. See pins.go.
	Pins bool
	// Begins means that the request may begin a transaction, which lowers its priority in nextForReserve.
	Begins bool
	// Code is the risk that the session keeps the connection until stored code is read. See lookups.go.
	Code coderisk.Use
	// Replaces is an answered request of the same session to the same bucket, whose place in the
	// queue this one takes. It may be nil.
	Replaces *Request
	// Since is when the client sent the request. If it is zero, the arrival at the bucket counts.
	Since time.Time
	// Extension lets the request wait beyond the queue timeout. The bucket updates it until the reply.
	Extension wait.Extension
	// Background marks the node's own work, which is served before clients. See background.go.
	Background bool
	// From is the address of a client that logs in.
	From string
	// Process identifies the client's process, 0 if it is unknown. See reserve.go.
	Process uint32
	// Tenant is the request's group for fair queuing. User is a second group, which
	// only has a connection limit, and is empty without one. For the login's name, use logins.FoldName(Key.User).
	Tenant, User Tenant
	// Limits, if set, returns the current values of Tenant and User, so that a request in the queue
	// follows a change of its limits within a second. It must not block.
	Limits interface{ Limits() (tenant, user Tenant) }

	arrived           time.Time
	deadline          time.Time     // end of the queue timeout
	extendedTo        time.Time     // end of the extended wait; zero if there is none
	expiryUpdatedAt   time.Time     // when extendedTo was last updated
	loginDeadline     time.Time     // deadline for a login response, queued or not; zero if there is none
	order             uint64        // position in arrival order
	waited            time.Duration // time spent in the queue
	yields            bool          // the request is queued, but is too late to finish; see order.go
	hadTurn           bool          // the request was first in the queue, but had to wait for a replacement
	queued            bool          // the request is in the queue
	reply             actor.Reply[Grant]
	cancelWatch       func()        // stops the governor's watch on the session
	onConnDied        DeathListener // tells the session that its backend is gone
	finished          bool          // the session has stopped, or has been sent a reply
	lostSlot          bool          // a slot was revoked during a login for this request
	slowLoginCanceled bool          // cancelSlowLogin has canceled a login for this request
	expiredInOutage   bool          // the server or database was still unavailable at the deadline
	waitReason        wait.Reason   // why the request was last in the queue; "" if it never was
	charge
	codeWait
	passwordState
	group          *keyGroup    // the waiters with an equivalent pool key; set while the request is queued
	overtakenAt    time.Time    // when another request was first served ahead of this one; zero if never
	dialStartNanos atomic.Int64 // start of the request's dial in Unix nanoseconds, or 0
}

// GiveBack is the state of a released connection.
type GiveBack int

// States of a returned connection.
const (
	Unused GiveBack = iota // nothing was sent on the connection
	Used                   // the connection is in sync with the server, but must be cleaned
	Known                  // a shared connection that is in sync, and whose state is in Conn.Session
	Broken                 // the connection is dead or in an unknown state, and must be closed
	Gone                   // the session has already closed the connection (dedicated leases)
)

// Settings configure a bucket. All but Limit can change without affecting a
// connection.
type Settings struct {
	Limit             int // maximum open connections, unless an Entitle overrides it
	Reserve           int // connections within Limit that are granted only while no request completes
	MinIdle           int // number of idle connections that are exempt from MaxIdleTime
	MaxIdleTime       time.Duration
	MaxLifetime       time.Duration
	CheckEvery        time.Duration // interval of health checks on idle connections
	MaxParallelLogins int
	LoginRate         int           // logins started per second; 0: unlimited
	RefuseEarly       bool          // reject requests that are unlikely to be served in time
	FailedLogins      int           // failures allowed per user and address before throttling; 0: unlimited
	ReverifyAfter     time.Duration // age at which the server must verify cached credentials again
	TrustPasswordFor  time.Duration // the same for a client's password, if it is shorter and not 0; see passwordtrust.go
	BackgroundSlot    bool          // keep one of the node's slots for background requests; see backgroundslot.go
}

// state is the governor without goroutines, sockets or a clock: its methods
// take an event and return effects. Its invariant is that conns.open counts
// every connection from before its dial until its close is complete, and is
// never raised above the current limit.
type state struct {
	settings     Settings
	now          time.Time // time of the current turn
	retireBefore time.Time // connections opened before this are closed on release
	closed       bool      // grants have stopped permanently
	paused       bool      // grants have stopped until Resume

	pending  map[actor.ID]*Request // unanswered requests, at most one per session
	arrivals uint64                // number of requests so far

	// The remaining fields are components with one job each. Their methods get any
	// other state as arguments.
	conns       connections
	queue       waitList
	accounts    *accounts
	entitlement entitlement
	// fileCeiling is the last result of Config.FileCeiling.
	fileCeiling int

	logins    *logins.Cache
	prunedFor families // the equivalent-key groups that had connections at the last pruneAnswers
	throttle  *logins.Throttle
	lockout   *logins.Lockout
	// masterLogins is shared with the dials, and is not used by the rules.
	masterLogins *backend.MasterLogins
	passwords    passwordTrust
	stall        stall
	turnover     turnover
	pins         pinMargin
	room         lookupRoom
	loans        lender
	reach        reachability
	rate         logins.RateLimiter
	pace         pace
	sparePlan    sparePlan
	keyUsage     keyUse
	needs        keyNeeds
	loginAt      time.Time // when the latest loginDue timer fires
	demandAt     time.Time // when the demandDue timer fires

	minIdle   minIdle
	vacancies vacancies

	backgroundNeed backgroundNeed
	turnSlot       turnSlot
}

// effect is an action, such as a dial or a reply, that a method of state returns
// for the Governor to perform.
type effect interface{ effect() }

type (
	// doGrant answers a request with a lease.
	doGrant struct {
		req   *Request
		lease *Lease
	}
	// doReplyFromCache replies to a login with a cached response instead of a lease.
	doReplyFromCache struct {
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
	// doClose closes a connection. The governor then gets a "closed" message.
	doClose struct {
		conn          *backend.Conn
		slotRecipient *Request // the request that takes over the slot; may be nil
		plannedSpare  *spare   // the spare that is planned for the slot; may be nil
		why           string
		abort         bool // abort instead of closing gracefully
	}
	// doClean cleans or checks a connection.
	doClean struct {
		conn  *backend.Conn
		check bool
	}
	// doCancelled counts a request that left the queue before it was served or
	// timed out.
	doCancelled struct{ req *Request }
	// doNotifyDied tells a session that its backend is gone.
	doNotifyDied struct{ lease *Lease }
)

func (doGrant) effect()          {}
func (doReplyFromCache) effect() {}
func (doRefuse) effect()         {}
func (doDial) effect()           {}
func (doClose) effect()          {}
func (doClean) effect()          {}
func (doCancelled) effect()      {}
func (doNotifyDied) effect()     {}

// newState returns the state of a bucket with an empty in-memory queue, which
// the Governor replaces with an actor.
func newState(set Settings) *state {
	waiting := queue.NewState[*Request](0)
	s := &state{
		pending:      map[actor.ID]*Request{},
		conns:        newConnections(),
		queue:        waitList{runOnQueue: func(f func(*queue.State[*Request])) { f(waiting) }, groups: keyGroups{byKey: map[backend.Key]*keyGroup{}}},
		keyUsage:     keyUse{byKey: map[backend.Key]*keyRate{}},
		needs:        keyNeeds{},
		accounts:     newAccounts(),
		entitlement:  entitlement{acked: true},
		logins:       logins.NewCache(),
		throttle:     logins.NewThrottle(),
		lockout:      logins.NewLockout(),
		masterLogins: backend.NewMasterLogins(),
		passwords:    newPasswordTrust(),
		reach:        newReachability(),
		vacancies:    newVacancies(),
	}
	s.apply(set)
	return s
}

// apply stores settings and passes them on to the parts that keep a copy.
func (s *state) apply(set Settings) {
	s.settings = set
	s.logins.SetMaxAge(set.ReverifyAfter)
	s.throttle.Configure(set.FailedLogins, set.ReverifyAfter)
	s.rate.SetRate(set.LoginRate, s.now)
}
