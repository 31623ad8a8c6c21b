// Package storedcode determines which session state the procedures and triggers of a bucket
// leave behind. A Library reads definitions in the background, on connections of its own, and
// caches their summaries. Each client accesses them through a Client, which also tracks the
// code that has run before it was read. See DESIGN.md.
//
// The package uses these terms:
//   - A summary (statement.Module) is the session state that a piece of code can leave.
//   - A footprint tells whether code prevents the release of a transaction, and which names it uses.
//   - A catalog is the cache for one database. A reader is a login with which it is filled.
//   - An event is an announced change of code. Events are numbered.
//   - A stamp is a fingerprint of a database's objects. A check is the query that compares it.
//   - A search scans all definitions for uses of @@SPID and login values. Its results are findings.
//   - The source list names the objects that run code when a query reads them, such as views.
package storedcode

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/internal/panics"
)

// Library is the stored code of one bucket. The zero value is ready for concurrent use. The
// exported fields may be nil, and must not change after first use.
type Library struct {
	// Cache is shared with other libraries; nil gives the library its own.
	Cache *Cache
	// Pool returns how many connections this node may have to the bucket, and how many are in use.
	Pool func() (size, inUse int)
	// Budget returns how many routine checks for code changes per second this node
	// may make.
	Budget func() float64
	// Sharers returns how many senders of routine queries, on all nodes, divide the share of the server's time.
	Sharers func() int
	// Nodes returns the number of nodes in the fleet.
	Nodes func() int
	// Paused reports whether routine checks must skip a database.
	Paused func(database string) bool
	// Announce tells other nodes that a client has changed a database. It must not block.
	Announce func(Change)
	// AwaitAnnounced returns once other nodes have received all announcements, or after a short time.
	AwaitAnnounced func()
	// Queried is called for each query. The awaited flag means that a client request
	// needs the result.
	Queried func(awaited bool)
	// Failed is called for each query or login that fails.
	Failed func(Problem)
	// Hidden is called once for each Place (login and database) with a procedure
	// that cannot be read.
	Hidden func(p Place, procedure string)
	// Panics lets workers survive a panic, and reports it.
	Panics *panics.Reporter

	own       Cache
	events    atomic.Uint64 // number of the latest change in any database
	login     atomic.Pointer[bucketLogin]
	stateless atomic.Pointer[[]string]
	logon     atomic.Pointer[logonFinding] // nil: no logon trigger is known
	holders   holders
	workers   sync.WaitGroup

	loginWorked atomic.Bool // a bucket login has read code since the node started

	// Guarded by the partition's mu.
	part          partition
	views         map[Place]*View
	catalogs      map[catalogKey]*catalog
	affected      map[string][]*catalog // catalogs to invalidate when a database changes, by its lower-case name
	otherSearches map[searchKey]*otherSearch
	popular       []lookup // the names most recently read in any database, to prefetch
	commonCodeKey codeKey  // key of the code set most recently found in several databases
	scheduler     scheduler
	rotation      rotation
	ctx           context.Context // ends with Close
	cancel        context.CancelFunc
}

// Place is a database as one login sees it. The same name may resolve to different objects for
// different logins, and not every login may read definitions.
type Place struct {
	User, Home string // the login's name, and the database that it logs in to
	Database   string
}

// AnyDatabase stands for all databases of the bucket.
const AnyDatabase = "*"

func (l *Library) cache() *Cache { return cmp.Or(l.Cache, &l.own) }

// lock locks the library, and returns the function that unlocks it.
func (l *Library) lock() (unlock func()) {
	l.acquire()
	return l.part.mu.Unlock
}

func (l *Library) acquire() {
	l.part.mu.Lock()
	l.part.cache = l.cache() // initialized here, because Library has no constructor
	if l.ctx == nil {
		l.ctx, l.cancel = context.WithCancel(context.Background())
		l.views = map[Place]*View{}
		l.catalogs = map[catalogKey]*catalog{}
		l.affected = map[string][]*catalog{}
		l.otherSearches = map[searchKey]*otherSearch{}
	}
}

// defaultPoolSize is assumed if Library.Pool is nil.
const defaultPoolSize = 8

func (l *Library) pool() (size, inUse int) {
	if l.Pool == nil {
		return defaultPoolSize, 0
	}
	return l.Pool()
}

// view returns the View for a login and database. The caller holds the
// library's lock.
func (l *Library) view(p Place) *View {
	v := l.views[p]
	if v == nil {
		v = newView(l, p)
		l.views[p] = v
	}
	v.updateSize()
	return v
}

// catalog returns the catalog for a key, and creates an empty one if none is cached. The caller
// holds the library's lock.
func (l *Library) catalog(k catalogKey) *catalog {
	c := l.catalogs[k]
	if c == nil {
		c = newCatalog(l, k)
		l.catalogs[k] = c
		c.subscribe(k.Database)
		c.updateSize()
	}
	return c
}

// Changed records that a database's code may have changed. Later requests do not rely on cached
// summaries until a check has confirmed them.
func (l *Library) Changed(database string) {
	defer l.lock()()
	event := l.events.Add(1)
	l.forEachCatalog(database, func(c *catalog) { c.recordChange(event) })
}

// Reread discards everything that is known of a database, including which logins can read it, and
// reads it again if it is in use. It returns how many catalogs that affects.
func (l *Library) Reread(database string) (n int) {
	defer l.lock()()
	event := l.events.Add(1)
	for p, v := range l.views {
		if database == AnyDatabase || strings.EqualFold(p.Database, database) {
			v.forget()
		}
	}
	l.forEachCatalog(database, func(c *catalog) {
		c.forget(event)
		n++
	})
	return n
}

// Vacate is called before an operation that needs exclusive access to a database, such as a restore
// or a rename. Routine checks would block the operation, so Vacate stops them until a client uses
// the database again. It also records a code change, as Changed does.
func (l *Library) Vacate(database string) {
	defer l.lock()()
	event := l.events.Add(1)
	l.forEachCatalog(database, func(c *catalog) {
		if database == AnyDatabase && c.unchanged() {
			c.reconnectedAt = event
		}
		c.recordChange(event)
		c.checkDue = false
		c.used.Store(false)
		l.rotation.remove(&c.turn)
	})
}

// forEachCatalog calls f for the catalogs that contain code of a database. The caller holds
// the library's lock.
func (l *Library) forEachCatalog(database string, f func(*catalog)) {
	if database != AnyDatabase {
		for _, c := range l.affected[strings.ToLower(database)] {
			f(c)
		}
		return
	}
	for _, c := range l.catalogs {
		f(c)
	}
}

// ChangedByClient is like Apply, for a change that has passed through this node.
func (l *Library) ChangedByClient(change Change) {
	l.Apply(change)
	if l.Announce != nil {
		l.Announce(change)
	}
}

// SetStateless declares which unreadable procedures leave no session state. A pattern
// is name, schema.name or database.schema.name, in which * stands for any text.
func (l *Library) SetStateless(patterns []string) {
	patterns = slices.Clone(patterns)
	if old := l.stateless.Swap(&patterns); old != nil && slices.Equal(*old, patterns) {
		return
	}
	defer l.lock()()
	for _, c := range l.catalogs {
		if len(c.searchFindings.unreadable) > 0 && c.names.Load() != nil {
			c.publish()
		}
		c.clear(provisionalOnly)
	}
}

// SetLogin sets the bucket's own login, or with nil removes it. Summaries stay valid, in case the
// server does not accept the new login yet.
func (l *Library) SetLogin(login Login) {
	var next *bucketLogin
	if login != nil {
		next = newBucketLogin(login)
	}
	if l.login.Swap(next) == next {
		return
	}
	defer l.lock()()
	for _, v := range l.views {
		v.forget()
	}
	for _, c := range l.catalogs {
		c.retryNow()
		c.clear(provisionalOnly)
		c.overdue.Store(true)
		c.preload.reset()
	}
}

// HasLogin reports whether the bucket has a login.
func (l *Library) HasLogin() bool { return l.login.Load() != nil }

// Clear drops everything that the library has cached.
func (l *Library) Clear() {
	defer l.lock()()
	for _, c := range l.catalogs {
		c.evict()
	}
	for _, v := range l.views {
		v.evict()
	}
}

// Close ends all reading, and returns when every connection has been released.
func (l *Library) Close() {
	unlock := l.lock()
	l.cancel()
	l.scheduler.abandon()
	l.rotation.stop()
	unlock()
	l.workers.Wait()
	l.Clear()
}

// closed reports whether Close has been called. The caller holds the library's lock.
func (l *Library) closed() bool { return l.ctx.Err() != nil }
