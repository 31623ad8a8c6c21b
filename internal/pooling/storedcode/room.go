package storedcode

import (
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/statement"
)

// Any transaction may call stored code that has not been analyzed yet, which pins its
// client. If that happened on every connection, and no client could read the code on its
// own connection, no connection would ever be released. So the client with a pool's last
// connection waits before it begins such a transaction, and meanwhile yields the
// connection to lookups. If no other transaction ends, it begins only once no client has
// an unread-code pin and its database's code has been preloaded.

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

// maxYields bounds how often a request yields its connection to lookups that no client with an
// unread-code pin waits for.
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

// ReadsAlone reports whether the client's own login can read the code that it may call. If that is
// not known, the ask function runs a query in the client's session.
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

// codeToPreload returns the code to read before clients call it. That is needed only if no connection can
// be kept free for lookups, as in a pool of one, and clients may be unable to lend their connection.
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
