// Package coderisk has the rules that stop callers of unread stored code from taking all the
// connections that are needed to read that code.
//
// A client that has run unread code keeps its connection until the code is read. This package calls that
// unread-code pin a hold. If holds took every connection, and none of their clients could run the lookup in
// its own session, no hold would ever end. So each request states its risk of a hold (Use), each lease records
// its client's risk (LeaseRisk), and the bucket's governor serves a request only if their total (Load) allows it.
package coderisk

import (
	"errors"
	"sync/atomic"

	"sluice.internal/sluice.git/internal/wait"
)

// Level is how likely a request is to leave its client with a hold.
type Level uint8

// The levels, in ascending order. Those between None and Unread are for requests that need no lookup
// now, but whose client keeps the connection, as in a transaction, and may call other code later.
const (
	None       Level = iota
	Known            // no later call will need a second connection for a lookup, but other clients have holds
	Partial          // only some of the database's code could be read in advance
	Curable          // the request pins its client for unreadable code; fixing the bucket's login could make it readable
	Unprepared       // the database's code has not been read in advance
	LockedOut        // the bucket's login is needed to read the code, and has worked before, but is rejected
	Unread           // the request calls code that has not been read
)

// Use is a request's risk of causing a hold. A request with the zero Use is never blocked.
type Use struct {
	Level       Level
	Lends       bool // the client's own session can run any lookup that it needs
	Transaction bool
	// Asks means that the request must ask the governor instead of resuming its previous lease, because
	// the limit on holds may block it even if connections are free.
	Asks     bool
	Database string
	Backlog  *atomic.Int32 // the bucket's queued lookups; may be nil
	Clients  *atomic.Int64 // the node's connected clients; nil if not known
}

// ErrChanged ends the wait of a request that its session withdraws because its Use has changed.
var ErrChanged = errors.New("the request's stored code has been read")

// LeaseRisk is the part of a lease that shows the governor whether its client has or risks a hold. It is
// safe for concurrent use.
type LeaseRisk struct {
	atRisk       atomic.Bool
	curable      atomic.Bool            // a lookup may end the client's pin; see Curable
	holdDatabase atomic.Pointer[string] // the database of the client's hold; nil if it has none
}

func (u *Use) atRisk() bool { return u.Level >= Partial && !u.Lends }

// curable reports whether a lookup may end the request's pin. That includes Unread, which may turn out to
// be Curable.
func (u *Use) curable() bool { return u.Level == Curable || u.Level == Unread }

// Set records the request that starts on the lease.
func (m *LeaseRisk) Set(u Use) {
	if m.atRisk.Load() != u.atRisk() {
		m.atRisk.Store(u.atRisk())
	}
	if m.curable.Load() != u.curable() {
		m.curable.Store(u.curable())
	}
	m.Hold(u.Level == Unread, u.Database)
}

// SetCurable records that a later request on the lease calls code that is unread or Curable.
func (m *LeaseRisk) SetCurable() { m.curable.Store(true) }

// Hold records whether the client has a hold. m may be nil.
func (m *LeaseRisk) Hold(holds bool, database string) {
	switch {
	case m == nil:
	case holds:
		m.holdDatabase.Store(new(database))
	case m.holdDatabase.Load() != nil:
		m.holdDatabase.Store(nil)
	}
}

// Load is what a node's connections are used for.
type Load struct {
	Pool   int // the node's connections
	Kept   int // connections that may never be released without a lookup: pinned, with a hold, or risking one
	Pinned int // the part of Kept that is pinned or has a hold
	Holds  int
	// Stalled means that AtLast has been true for so long that no transaction is expected to end.
	Stalled bool

	curablePins int            // connections whose pins a lookup may end
	byDatabase  map[string]int // Holds by database
}

// Reset starts a new count.
func (l *Load) Reset(pool int) {
	clear(l.byDatabase)
	*l = Load{Pool: pool, byDatabase: l.byDatabase}
}

// AddLease counts a connection that a client has.
func (l *Load) AddLease(m *LeaseRisk, pinned bool) {
	l.add(m.holdDatabase.Load(), pinned, m.atRisk.Load(), m.curable.Load())
}

// AddRequest counts a connection that is being opened for a request.
func (l *Load) AddRequest(u *Use, pins bool) {
	var hold *string
	if u.Level == Unread {
		hold = &u.Database
	}
	l.add(hold, pins, u.atRisk(), u.curable())
}

func (l *Load) add(hold *string, pinned, atRisk, curable bool) {
	if curable {
		l.curablePins++
	}
	if hold != nil || pinned || atRisk {
		l.Kept++
	}
	if hold != nil || pinned {
		l.Pinned++
	}
	if hold != nil {
		if l.byDatabase == nil {
			l.byDatabase = map[string]int{}
		}
		l.Holds++
		l.byDatabase[*hold]++
	}
}

// AtLast reports whether all connections, or all but the last one, are Kept. It is false for a pool of one.
func (l *Load) AtLast() bool { return l.Pool > 1 && l.Kept >= l.Pool-1 }

// wouldPinWholePool reports whether u would fill the pool with pins that only a lookup can end, and leave some client
// without a connection. In any other case the request must run, because the bucket's login may never be corrected.
func (l *Load) wouldPinWholePool(u *Use) bool {
	return u.Level == Curable && l.curablePins >= l.Pool-1 && (u.Clients == nil || u.Clients.Load() > int64(l.Pool))
}

// Blocks returns why a request may not have a connection now.
//
// Requests with unread code may use three quarters of the pool. Holds in the same database count
// twice, so one database gets at most half of that share. Queued lookups count too, because they
// need connections and prolong each hold. A transaction waits if its database's holds already take
// more than half of the pool.
//
// The last connection that is not Kept is reserved for lookups. A client that can run lookups in its
// own session (Use.Lends) is exempt from that. Other clients do not get it if they call unread code, or
// would keep the connection while a hold exists or the bucket's login is locked out. A transaction gets
// it once its database's code has been read. If only some of that code could be read, the transaction
// gets it when the pool is Stalled, since the other transactions may be waiting for this one. A pool of
// one reserves no connection, but also makes requests wait until the database's code is read.
func (l *Load) Blocks(u *Use) wait.Reason {
	if u.Level == None {
		return ""
	}
	return l.blocksAtRisk(u) // a separate function, so that the usual case is inlined
}

func (l *Load) blocksAtRisk(u *Use) wait.Reason {
	own, backlog := l.byDatabase[u.Database], 0
	if u.Backlog != nil {
		backlog = int(u.Backlog.Load())
	}
	share := max(l.Pool-max(l.Pool/4, 1), 1)
	switch {
	case u.Level == Unread && l.Holds+own+backlog >= share, u.Transaction && own > l.Pool/2:
		return wait.CodeShare
	case l.Pool == 1 && u.Level == Unprepared && !u.Lends:
		return wait.LastForCalls
	case u.Lends || !l.AtLast():
		return ""
	case u.Level >= LockedOut || l.Holds > 0, l.wouldPinWholePool(u):
		return wait.LastForLookup
	case u.Level == Unprepared, u.Level == Partial && !l.Stalled:
		return wait.LastForCalls
	}
	return ""
}
