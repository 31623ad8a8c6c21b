package storedcode

import (
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/statement"
)

// This file keeps one connection of a pool free for reading stored code.
//
// Any transaction may call code that has not been analyzed yet, which pins its client until the
// code is read. Suppose that this happens on every connection, and that no client can read the code
// in its own session. No connection would ever be released.
//
// So a client that has the pool's last connection does not begin such a transaction at once. It
// waits for another transaction to end, and gives the connection up if a lookup needs it. After
// lastConnectionWait it begins anyway, on two conditions: no client has an unread-code pin, and the
// code of its database has been preloaded.

// lastConnectionWait is how long the client with the last connection waits for another transaction
// to end. The other transactions may be waiting for this one.
const lastConnectionWait = time.Second

// occupancy counts the connections that clients must keep, as in a transaction, so
// that one can be left free for lookups.
type occupancy struct {
	taken   atomic.Int32
	waived  atomic.Bool // a wait has timed out, and no connection has become free since
	waiting atomic.Bool

	mu      sync.Mutex
	changed chan struct{}
}

func (r *occupancy) watch() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.waiting.Swap(true) {
		r.changed = make(chan struct{})
	}
	return r.changed
}

func (r *occupancy) notify() {
	if !r.waiting.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting.Swap(false) {
		close(r.changed)
	}
}

// Occupy records that the client keeps its connection until Vacate. Unless force is set, it returns
// false instead if that would leave no connection for lookups.
func (k *Client) Occupy(force bool) bool {
	if k.occupiesConn || k.view == nil {
		return true
	}
	r := &k.view.lib.room
	size, _ := k.view.lib.pool()
	for {
		n := r.taken.Load()
		if !force && size > 1 && int(n) >= size-1 {
			return false
		}
		if r.taken.CompareAndSwap(n, n+1) {
			k.occupiesConn = true
			return true
		}
	}
}

// Vacate is called when the client releases its connection.
func (k *Client) Vacate() {
	if !k.occupiesConn {
		return
	}
	k.occupiesConn = false
	r := &k.view.lib.room
	size, _ := k.view.lib.pool()
	if int(r.taken.Add(-1)) < size-1 {
		r.waived.Store(false)
	}
	r.notify()
}

// maxYields is how many times a request gives up its connection so that lookups can run. The limit
// does not apply while any client has an unread-code pin.
const maxYields = 3

// AwaitRoom waits until the client may keep its connection (see Occupy), or stop is signaled. It
// returns true if the request must release the connection and queue again. The parameter "yields" is
// how often the request has already done so.
func (k *Client) AwaitRoom(yields int, stop <-chan struct{}) (yield bool) {
	lib := k.view.lib
	timeout := time.NewTimer(lastConnectionWait)
	defer timeout.Stop()
	if lib.room.waived.Load() && yields == 0 {
		timeout.Reset(0)
	}
	for changed := lib.room.watch(); !k.Occupy(false); changed = lib.room.watch() {
		lib.holders.mu.Lock()
		wanted := len(lib.holders.loans) > 0
		lib.holders.mu.Unlock()
		if wanted && yields < maxYields {
			return true
		}
		select {
		case <-changed:
		case <-timeout.C:
			lib.holders.recountUnread()
			if lib.holders.unread.Load() > 0 || yields < maxYields && k.view.readInAdvance() {
				return true
			}
			lib.room.waived.Store(true)
			k.Occupy(true)
		case <-stop:
			return false
		}
	}
	return false
}

// readInAdvance starts reading the view's code before it is called. It returns false if that has
// been done since the code last changed.
func (v *View) readInAdvance() bool {
	defer v.lib.lock()()
	c := v.use(nil)
	if c.preloadedVersion == c.version.Load() {
		return false
	}
	c.preloadDue, c.checkDue = true, true
	v.lib.submit(&c.read, blocking)
	return true
}

// access records whether a login could read definitions, and when that was checked.
type access struct {
	reads bool
	at    time.Time
	event uint64
}

// ReadsAlone reports whether the client can do without the bucket's login to read code. That is so
// if its own login sees every definition in the database, or if the bucket has no login. Unless the
// answer is cached, ReadsAlone calls ask, which must run the query in the client's session.
func (k *Client) ReadsAlone(ask func(*Loan) ([]string, error)) bool {
	v := k.view
	if !v.lib.HasLogin() { // without a bucket login, no other login could read more
		return true
	}
	if a := v.access.Load(); a != nil && time.Since(a.at) < permissionCacheTTL && a.event >= v.current.Load().changedAt.Load() {
		return a.reads
	}
	q := fullVisibilityQuery(v.place.Database)
	rows, err := ask(&Loan{Kind: q.kind, Query: q.text, Timeout: queryTimeout})
	answer, _ := findTaggedRow(rows, rowLogin)
	if err == nil {
		v.access.Store(&access{answer == "1", time.Now(), k.event})
	}
	return answer == "1"
}

// maxPreloaded is the maximum number of procedures and tables with triggers that codeToPreload returns.
const maxPreloaded = 200

// codeToPreload queries the names of the database's procedures and tables with triggers, so that
// their code can be read before any client calls it.
//
// It returns nil unless preloading is needed, which takes two conditions. First, no connection can
// be kept free for lookups, as in a pool of one. Second, clients may be unable to run the lookups
// on their own connections.
func (s source) codeToPreload() (wanted []wantedRef) {
	c := s.catalog
	size, _ := c.lib.pool()
	unlock := c.lib.lock()
	view := c.readers.lastView
	due := (c.preloadDue || size == 1 && c.prefetch == prefetchDue) && view != nil && view.login != nil
	if c.preloadDue {
		c.preloadDue, c.preloadedVersion = false, c.version.Load()
	}
	unlock()
	if lender, ok := s.reader.login.(interface{ Lends() bool }); !due || s.reader.bucket == nil && (!ok || lender.Lends()) {
		return nil
	}
	rows, err := s.ask(inventoryQuery(c.key.Database, maxPreloaded))
	if err != nil { // the code is then read on first use
		return nil
	}
	for _, ref := range parseInventory(rows) {
		wanted = append(wanted, wantedRef{view, ref}, wantedRef{view, statement.Reference{Triggers: ref.Triggers, Name: ref.Name}})
	}
	return wanted
}
