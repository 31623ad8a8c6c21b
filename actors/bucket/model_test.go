package bucket

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/backend"
)

// place is the state of a connection in the model.
type place string

const (
	placeHeld    place = "held" // released during the current step
	placeIdle    place = "idle"
	placeLeased  place = "leased"
	placeBusy    place = "busy"
	placeClosing place = "closing"
	placeClosed  place = "closed"
)

// client is a session as the model sees it.
type client struct {
	req       *Request
	arrival   int // the request's position in arrival order
	password  string
	answers   int
	lease     *Lease
	returned  bool // the client has released its lease
	rests     bool // the client keeps its lease unused; see Lease.Rest
	revoked   bool // the client's lease was revoked
	stopped   bool
	queued    bool      // the request is in the queue
	waited    bool      // the request has been in the queue
	overtaken time.Time // when the request was first passed over at the head of the queue
	started   bool      // the request got a slot, a dial or a connection
}

// model runs a governor's state against a queue, a server and sessions that behave randomly,
// and checks the invariants after every step. External events happen in any order.
type model struct {
	background bool // this run includes background requests
	risks      bool // in this run, requests may run unread stored code
	starved    bool // a lookup was rightly starved, and nothing has been granted since
	lastNeedy  int  // connections that might need a lookup, after the previous step

	rng         *rand.Rand
	st          *state
	q           *queue.State[*Request]
	now         time.Time
	pendingWork []func() // pending dials, cleanings, closes, releases and stops; each runs once, in any order

	limit              int // the configured or entitled limit
	fleet              fleet
	spares             modelSpares
	clients            map[actor.ID]*client
	places             map[*backend.Conn]place
	dials              int
	dialsTo            map[destination]int
	canceledSlowLogins map[*dial]bool    // logins that were canceled in favor of other requests
	dedicatedConns     int               // number of dedicated connections
	passwords          map[string]string // the valid passwords, by user and database
	proofs             map[backend.Key]proof
	stableCredentials  bool // credentials neither expire nor change in this run
	paused             bool
	unreachable        bool                 // the server is unreachable
	unresponsiveDBs    map[string]bool      // databases that do not respond
	vacates            bool                 // this run sends Vacate messages, which leave few idle connections
	vacant             map[string]time.Time // when the Vacate of each database expires
	outageDetected     bool                 // the governor has seen that the server is unreachable
	reached            bool                 // the server had responded at least once before the outage
	noQueue            bool                 // the queue's actor has failed
	dropsQueueCall     func() bool          // reports whether to drop a call to the queue; may be nil
	lastOpen           int
	replaced           time.Time // time of the last avoidable replacement of a connection
	timeout            time.Duration
	crowded            bool // in this run, connected clients with two pool keys wait for a long time
	tenants            bool // requests have tenants in this run

	// mutate, where a test sets it, breaks something on purpose. It returns
	// the effects to carry out in place of e.
	mutate func(m *model, e effect) []effect
}

// violation is a broken invariant.
type violation struct{ what string }

func (v violation) Error() string { return v.what }

func (m *model) fail(format string, args ...any) { panic(violation{fmt.Sprintf(format, args...)}) }

func newModel(seed uint64) *model {
	rng := rand.New(rand.NewPCG(seed, 1))
	m := &model{
		rng: rng, now: epoch, limit: 1 + rng.IntN(6), q: queue.NewState[*Request](rng.IntN(3) * 10),
		clients: map[actor.ID]*client{}, places: map[*backend.Conn]place{},
		// ann is a different user in each database.
		passwords: map[string]string{"ann/db1": "p", "ann/db2": "q", "bob/db1": "p", "bob/db2": "p", "eve/db1": "p", "eve/db2": "p"},
		proofs:    map[backend.Key]proof{}, unresponsiveDBs: map[string]bool{}, vacant: map[string]time.Time{}, dialsTo: map[destination]int{}, canceledSlowLogins: map[*dial]bool{},
		stableCredentials: rng.IntN(2) == 0, timeout: time.Duration(1+rng.IntN(20)) * 100 * time.Millisecond,
	}
	set := Settings{
		Limit: m.limit, MinIdle: rng.IntN(3), MaxIdleTime: time.Duration(rng.IntN(3)) * time.Second,
		MaxLifetime: time.Duration(rng.IntN(3)) * 3 * time.Second, CheckEvery: time.Duration(rng.IntN(3)) * time.Second,
		MaxParallelLogins: 1 + rng.IntN(3), ReverifyAfter: time.Hour,
	}
	if !m.stableCredentials {
		set.ReverifyAfter = time.Duration(rng.IntN(4)) * 500 * time.Millisecond
	}
	if seed%5 == 2 {
		set.LoginRate, set.FailedLogins = 20, 2
	}
	m.st = newState(set)
	m.st.queue.runOnQueue = m.ask
	m.fleet = newFleet(m)
	m.vacates = rng.IntN(4) == 0
	m.tenants = seed%3 == 1
	if m.crowded = seed%4 == 3; m.crowded {
		m.timeout *= 10
	}
	return m
}

// run plays a schedule of n steps, and then lets all pending work finish.
func (m *model) run(n int) (err error) {
	defer func() {
		if v := recover(); v != nil {
			broken, ok := v.(violation)
			if !ok {
				panic(v)
			}
			err = broken
		}
	}()
	for range n {
		m.now = m.now.Add(time.Duration(m.rng.IntN(40)) * time.Millisecond)
		m.st.now = m.now
		m.steerSpares()
		switch p := m.rng.IntN(100); {
		case p < 25:
			m.arrive()
		case p < 29:
			m.tick()
		case p < 31:
			m.configure()
		case p < 33:
			m.breakIdle()
		case p == 33:
			m.step(m.st.recycle(m.now))
			clear(m.proofs)
			m.outageDetected, m.reached = false, false
		case p < 38 && m.fleet.on:
			m.entitleAny()
		case p == 38:
			m.sendStaleEntitle()
		case p == 39 && !m.stableCredentials:
			m.passwords["ann/db1"] = fmt.Sprint("p", m.rng.IntN(2))
		case p == 40:
			m.pause(!m.paused || m.rng.IntN(4) == 0)
		case p < 43:
			m.outage()
		case p == 44 && m.rng.IntN(10) == 0:
			m.renewQueue()
		case p == 43 && m.vacates:
			db := []string{"db1", "db2"}[m.rng.IntN(2)]
			m.vacant[db] = m.now.Add(vacateDuration)
			m.step(append(m.st.vacate(Vacate{Database: db}, m.now), m.st.serveNext()...))
		default:
			m.progress()
		}
	}
	m.unreachable = false
	clear(m.unresponsiveDBs)
	switch m.rng.IntN(6) { // shut down while connections are in use
	case 0:
		m.noQueue = m.rng.IntN(2) == 0
		m.step(m.st.shut())
	}
	m.settle()
	return nil
}

// progress completes one random piece of pending work.
func (m *model) progress() bool {
	if len(m.pendingWork) == 0 {
		return false
	}
	i := m.rng.IntN(len(m.pendingWork))
	w := m.pendingWork[i]
	m.pendingWork = slices.Delete(m.pendingWork, i, i+1)
	m.st.now = m.now
	w()
	return true
}

func (m *model) later(f func()) { m.pendingWork = append(m.pendingWork, f) }

// arrive starts a new session, which sends a request.
func (m *model) arrive() {
	id := actor.ID(len(m.clients) + 1)
	user := []string{"ann", "bob", "eve"}[m.rng.IntN(3)]
	database := []string{"db1", "db2"}[m.rng.IntN(2)]
	if m.crowded && user != "ann" {
		user = "bob"
	}
	if m.crowded {
		database = "db1"
	}
	password := m.passwords[user+"/"+database]
	if m.rng.IntN(10) == 0 {
		password = []string{"wrong", "p", "q"}[m.rng.IntN(3)]
	}
	r := request(id, user, database, password)
	r.Dedicated = m.rng.IntN(12) == 0
	r.Trusted = !r.Dedicated && m.proven(r) && (m.rng.IntN(2) == 0 || m.crowded)
	r.Background = m.background && !r.Dedicated && id%16 == 0
	r.arrived, r.deadline = m.now, m.now.Add(m.timeout)
	m.useOwnLogin(r, password)
	m.tenantOf(r)
	m.riskOf(r)
	c := &client{req: r, arrival: len(m.clients), password: password}
	m.clients[id] = c
	if m.rng.IntN(8) == 0 {
		m.later(func() { m.stop(c) })
	}
	m.step(m.st.acquire(r, m.now))
}

// stop ends a session. The governor is notified after the session's earlier messages.
func (m *model) stop(c *client) {
	if !c.stopped {
		c.stopped = true
		m.later(func() { m.down(c) })
	}
}

func (m *model) down(c *client) {
	if c.lease != nil && !c.returned {
		c.returned = true
		if !c.revoked && !c.rests {
			m.backFrom(c)
		}
	}
	m.step(m.st.handleSessionDown(c.req.Session, m.now))
}

// giveBack releases a lease normally, or keeps it unused with Lease.Rest.
func (m *model) giveBack(c *client) {
	if c.stopped || c.returned {
		return
	}
	l := c.lease
	if c.rests {
		if c.rests = false; !l.Resume(m.now) {
			m.fail("session %d finds its connection gone, and nobody was told", c.req.Session)
		}
	} else if m.rng.IntN(2) == 0 && l.Rest(m.now) {
		c.rests = true
		m.later(func() { m.giveBack(c) })
		return
	}
	c.returned = true
	if c.revoked { // the session has not noticed the revocation yet
		if out := m.st.release(c.req.Session, l.ID, Used, m.now); len(out) > 0 {
			m.fail("a lost lease came back and had the effects %v", out)
		}
		return
	}
	how := []GiveBack{Unused, Used, Used, Broken}[m.rng.IntN(4)]
	if l.Conn == nil {
		how = Gone
	}
	m.backFrom(c)
	m.step(m.st.release(c.req.Session, l.ID, how, m.now))
	if m.rng.IntN(4) == 0 { // a second release must change nothing
		m.step(m.st.release(c.req.Session, l.ID, Broken, m.now))
	}
	if m.rng.IntN(2) == 0 {
		m.stop(c)
	}
}

func (m *model) backFrom(c *client) {
	if c.lease.Conn == nil {
		m.dedicatedConns--
	} else {
		m.move(c.lease.Conn, placeHeld, placeLeased)
	}
}

func (m *model) move(c *backend.Conn, to place, from ...place) {
	if !slices.Contains(from, m.places[c]) {
		m.fail("connection goes to %s from %s", to, m.places[c])
	}
	m.places[c] = to
}

func (m *model) tick() {
	if m.rng.IntN(4) == 0 {
		m.now = m.now.Add(time.Second)
	}
	m.later(func() { m.step(m.st.refuseTimedOut(m.now)) })
	m.fleet.ticked = true
	m.step(m.st.tick(m.now, &backend.Key{User: "eve", Database: "db1"}))
}

func (m *model) configure() {
	set := m.st.settings
	set.Limit = 1 + m.rng.IntN(6)
	if !m.st.entitlement.governed {
		m.limit = set.Limit
	}
	m.lastOpen = max(m.lastOpen, m.st.conns.open)
	m.step(m.st.configure(set))
}

// breakIdle makes the server close a random idle connection.
func (m *model) breakIdle() {
	for _, c := range m.st.conns.idle.oldestFirst() {
		if m.rng.IntN(2) == 0 {
			out, _ := m.st.handleConnDeath(c)
			m.step(out)
			return
		}
	}
}

// ask runs f on the model's queue, in place of the queue actor.
func (m *model) ask(f func(*queue.State[*Request])) {
	if m.noQueue || m.dropsQueueCall != nil && m.dropsQueueCall() {
		return
	}
	f(m.q)
	m.recordQueue()
}

// recordQueue records which requests wait. If the queue has failed, it uses the
// state's record of the requests that will move to the replacement queue.
func (m *model) recordQueue() {
	for _, c := range m.clients {
		c.queued = m.noQueue && c.req.queued
	}
	if !m.noQueue {
		for r := range m.q.All() {
			c := m.clients[r.Session]
			c.queued, c.waited = true, true
		}
	}
}

// renewQueue fails the queue's actor and replaces it. Requests may arrive or leave before the governor
// is notified.
func (m *model) renewQueue() {
	m.noQueue = true
	for range m.rng.IntN(3) {
		m.arrive()
		m.progress()
	}
	m.noQueue, m.q = false, queue.NewState[*Request](0)
	m.step(m.st.refillQueue())
}
