package storedcode

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"sluice.internal/sluice.git/analysis/statement"
)

// catalogKey identifies a catalog. A shared catalog's key has only the Database. The private
// catalog of a login that cannot read all definitions uses all fields of Place.
type catalogKey Place

func (k catalogKey) private() bool { return k.User != "" }

// catalog is the cached code of one database, together with the code in other databases that it
// calls. No catalog depends on another, so each can be invalidated and evicted alone.
type catalog struct {
	lib *Library
	key catalogKey

	// These fields are written under the library's lock, and read by requests
	// without it.
	names        atomic.Pointer[names] // nil until the first check for code changes has succeeded
	version      atomic.Uint64         // changes when entries are dropped or names change
	changedAt    atomic.Uint64         // the last change event that affects the catalog
	checkedEvent atomic.Uint64         // number of the last change event that a successful check covers
	expired      expiry                // periodic change checks had stopped, and none was attempted since
	// overdue means that requests should wait for a new check. Unless expired is also set, requests that
	// cannot wait still use the entries.
	overdue         atomic.Bool
	searchDue       atomic.Bool // the code changed after the last successful search (search.go) began
	expectsDatabase atomic.Bool // a database that the code uses is unavailable, but may return soon
	searchAwaited   atomic.Bool // a search is pending, and requests wait for it
	// othersUnsearched means that the entries include code from another database whose search is still due.
	othersUnsearched atomic.Bool
	used             atomic.Bool // used since the last routine check; never set on an evicted catalog
	objects          objectTracking

	// The rest is guarded by the library's lock.
	slot           lruSlot
	reconnectedAt  uint64            // the last event for a RECONNECT of the whole bucket that found the code unchanged
	entries        map[string]*entry // by lookup.key; they take precedence over shared summaries
	shared         codeSetRef
	databases      map[string]*database // databases that the entries come from; "" is the catalog's own
	subscribed     []string             // keys under which Library.affected lists this catalog
	recheckAt      time.Time            // when provisional entries expire; zero: there are none
	searchFindings findings             // result of the last successful search
	otherSearches  []*otherSearch       // the searches of other databases that the catalog uses or has used
	prefetch       prefetchState        // when to prefetch names used in other databases; reset by a code change
	evicted        bool
	checkDue       bool          // the read task's next run also checks for code changes
	checkAskedAt   time.Duration // when Client.Undo last set checkDue, since clockStart

	wanted       map[wantedRef]struct{} // references that the read task looks up on its next run
	preload      preload
	sources      *sourceLister  // nil until a transaction needs the source list
	mentions     *mentionLister // nil until a client with saved tables has a transaction
	side         *sideCheck     // nil until a check has been slow
	watch        *watch         // nil until the first poll
	read, search task
	readers      readerChoice
	turn         turn
	problem      *Problem // why the last check, lookup or search could not read some of the code
	failures     failures
}

// names holds the object names found by the last change check and definition search, in
// the form that the analyzer uses.
type names struct {
	current *statement.Names
	// unverified is the same set of names, but assumes that any table may have triggers. Requests use
	// it between a code change and the next check.
	unverified     *statement.Names
	severalSchemas bool // several schemas contain code, so a login's default schema matters
	gone           bool // the database is offline or does not exist
	partial        bool // the database may have code that the catalog's logins cannot list
	usesSPID       bool // see spidUser
}

// isPartial accepts a nil n.
func (n *names) isPartial() bool { return n != nil && n.partial }

// wantedRef is a reference to look up, with the view of the client that made it.
type wantedRef struct {
	view       *View
	ref        statement.Reference
	footprints lookup // replaces ref if it asks for footprints
}

// maxWanted bounds the references that wait for a catalog's next read. Callers ask again for
// any that are dropped.
const maxWanted = 1024

func (c *catalog) want(w wantedRef) {
	if c.wanted == nil {
		c.wanted = map[wantedRef]struct{}{}
	}
	if len(c.wanted) < maxWanted {
		c.wanted[w] = struct{}{}
	}
}

// recheckDue reports whether the provisional entries have expired.
func (c *catalog) recheckDue(now time.Time) bool {
	return !c.recheckAt.IsZero() && now.After(c.recheckAt)
}

func newCatalog(l *Library, k catalogKey) *catalog {
	c := &catalog{lib: l, key: k}
	c.read.job = c.runRead
	c.search.job = c.runSearch
	c.search.slow = true
	c.advanceVersion()
	return c
}

// advanceVersion makes requests repeat their analysis, and discards the results of reads in progress.
func (c *catalog) advanceVersion() { c.version.Store(c.lib.cache().lastVersion.Add(1)) }

// validAt reports whether a request that began after the given change event can use the
// catalog without waiting for a check.
func (c *catalog) validAt(event uint64) bool { return c.usableAt(event) && !c.overdue.Load() }

// usableAt reports whether a request may rely on the catalog. The argument is the number of the
// last change event before the request began.
func (c *catalog) usableAt(event uint64) bool {
	return c.names.Load() != nil && !c.expired.holds() && c.coversChanges(c.checkedEvent.Load(), event)
}

// subscribe makes changes of a database invalidate the catalog.
func (c *catalog) subscribe(database string) {
	if name := strings.ToLower(database); !slices.Contains(c.subscribed, name) {
		c.subscribed = append(c.subscribed, name)
		c.lib.affected[name] = append(c.lib.affected[name], c)
	}
}

// recordChange records a change event. The change may have released a lock or granted a
// permission, so failed work is retried immediately.
func (c *catalog) recordChange(event uint64) {
	c.changedAt.Store(event)
	c.retryNow()
}

// unchanged reports whether no change of the code has been announced since the last check. The caller
// holds the library's lock.
func (c *catalog) unchanged() bool {
	return max(c.checkedEvent.Load(), c.reconnectedAt) >= c.changedAt.Load() && !c.objects.unchecked.Load()
}

func (c *catalog) retryNow() {
	c.readers.refusedUntil = time.Time{}
	c.failures.retryAt = time.Time{}
	c.read.retryNow()
	c.search.retryNow()
	for _, s := range c.otherSearches {
		s.task.retryNow()
	}
}

// forget is like recordChange, but also discards everything that the catalog has
// cached.
func (c *catalog) forget(event uint64) {
	c.search.overran = false
	c.setIndex(nil)
	c.discardSourceList()
	c.recordChange(event)
	c.clear(everything)
	c.preload.reset()
	c.shared.leave(c.lib.cache())
	if own := c.databases[""]; own != nil {
		c.databases = map[string]*database{"": own.outdatedCopy()}
	}
	for _, s := range c.otherSearches {
		s.forget()
	}
	if c.turn.inRotation() {
		c.lib.submit(&c.read, routine)
	}
}

// evict empties the catalog, so that views which still point to it hold no memory.
func (c *catalog) evict() {
	l := c.lib
	c.clear(everything)
	c.shared.leave(l.cache())
	l.scheduler.cancel(&c.search)
	c.leaveOtherSearches()
	c.setIndex(nil)
	c.discardSourceList()
	c.mentions.discard()
	c.databases = nil
	c.wanted = nil
	c.side, c.watch = nil, nil
	c.objects.pending = pendingChanges{}
	c.searchFindings = findings{}
	c.evicted = true
	c.names.Store(nil)
	c.used.Store(false)
	c.searchAwaited.Store(false)
	l.rotation.remove(&c.turn)
	l.part.remove(&c.slot)
	delete(l.catalogs, c.key)
	for _, name := range c.subscribed {
		l.affected[name] = slices.DeleteFunc(l.affected[name], func(o *catalog) bool { return o == c })
		if len(l.affected[name]) == 0 {
			delete(l.affected, name)
		}
	}
}

// The usual filters for catalog.clear. provisionalOnly selects nothing, because clear always drops the
// provisional entries.
func everything(*entry) bool      { return true }
func provisionalOnly(*entry) bool { return false }

// unconfirmed reports whether a cached "does not exist" result needs a new check. That is so if an
// unavailable database may return soon, and no successful check has begun since the given change
// event.
func (c *catalog) unconfirmed(event uint64) bool {
	return c.expectsDatabase.Load() && c.checkedEvent.Load() <= event
}

// clear drops the outdated entries, the provisional ones, and the records of failures.
func (c *catalog) clear(outdated func(*entry) bool) {
	for _, e := range c.entries {
		if e.provisional || e.module == nil || outdated(e) {
			e.evict()
		}
	}
	c.recheckAt = time.Time{}
	c.advanceVersion()
}

// updateSize records the catalog's size, and evicts values that no longer fit. It also marks the
// catalog as more recently used than its entries.
func (c *catalog) updateSize() {
	const mapsBytes = 600 // overhead of two small Go maps, with one slot group each
	size := int(unsafe.Sizeof(*c)+unsafe.Sizeof(c.key)) + mapsBytes + 2*len(c.key.Database) + c.searchFindings.size()
	size += len(c.otherSearches) * (mapsBytes/2 + int(unsafe.Sizeof(otherSearch{})))
	size += c.objects.index.size() + c.objects.pending.size() + c.sources.size() + c.mentions.size()
	for name, d := range c.databases {
		size += slotBytes + len(name) + len(d.stamp) + 16*len(d.uses)
		if d.searchable != nil {
			size += d.searchable.Size()
		}
		if c.shared.set == nil || d.names != c.shared.set.tables {
			size += d.names.Size()
		}
	}
	c.lib.part.put(&c.slot, c, size)
	c.lib.part.trim()
}

// publish makes the results of the last check and search visible to requests.
func (c *catalog) publish() {
	own := c.databases[""]
	partial := own.status == readable && (!own.canViewDefinitions || c.searchFindings.partial)
	current := own.markUnsearched(c.withUnreadable(c.searchFindings.addTo(own.names), partial), c.searchFindings.uses, c.searchDue.Load())
	c.names.Store(&names{current, current.WithAnyTable(), own.severalSchemas, own.gone(), partial, c.searchFindings.spidUser.found})
}

// entry is the cached result of a lookup, or the record of its failure. Its analysis field is kept only
// until the next search has ended, when the analysis may move to a code set.
type entry struct {
	result

	slot     lruSlot
	catalog  *catalog
	key      string
	retryAt  int64 // when to retry a failed lookup, in Unix nanoseconds
	failures uint8
}

func (c *catalog) newEntry(key string) *entry {
	if c.entries == nil {
		c.entries = map[string]*entry{}
	}
	c.entries[key] = &entry{catalog: c, key: key}
	return c.entries[key]
}

// updateSize records the entry's size. module is the size of its summary in bytes.
func (e *entry) updateSize(module int) {
	e.catalog.lib.part.put(&e.slot, e, int(unsafe.Sizeof(*e))+len(e.key)+module+e.analysis.size()+e.footprints.size()+e.dependencies.size())
}

func (e *entry) evict() {
	e.catalog.lib.part.remove(&e.slot)
	delete(e.catalog.entries, e.key)
	if len(e.catalog.entries) == 0 {
		e.catalog.entries = nil
	}
}

// get returns the summary for a key, nil if it is not known. It takes the
// library's lock.
func (c *catalog) get(key []byte) (m *statement.Module, provisional bool) {
	c.lib.acquire()
	defer c.lib.part.mu.Unlock()
	defer c.lib.part.touch(&c.slot)
	r := c.cached(key)
	return r.module, r.provisional
}

// cached returns the catalog's own summary for a key, or else that of its code set. The caller holds the
// library's lock.
func (c *catalog) cached(key []byte) result {
	if e := c.entries[string(key)]; e != nil && e.module != nil {
		c.lib.part.touch(&e.slot)
		return e.result
	}
	return c.shared.get(c.lib.cache(), key).result()
}

// load gives a node its cached result, and reports whether there is one. A result with codeUnknown
// does not count. It takes the library's lock.
func (c *catalog) load(n *node) bool {
	defer c.lib.lock()()
	defer c.lib.part.touch(&c.slot)
	key := n.key()
	if e := c.entries[key]; e != nil && e.knowledge != codeUnknown {
		c.lib.part.touch(&e.slot)
		n.result = e.result
	} else {
		n.result = c.shared.get(c.lib.cache(), []byte(key)).result()
	}
	n.cached = n.module != nil
	return n.cached
}

// needsLookup reports whether a lookup needs a query: its result is not cached, and it
// is not backing off after a failure.
func (c *catalog) needsLookup(l lookup, now time.Time) bool {
	key := l.key()
	e := c.entries[key]
	return c.shared.get(c.lib.cache(), []byte(key)) == nil && (e == nil || e.module == nil && now.UnixNano() >= e.retryAt)
}

// store caches the results of a read that began at the given catalog version. A call graph
// node without a summary is recorded as a failure, and retried after a backoff. It takes the
// library's lock.
func (c *catalog) store(version uint64, nodes []*node, now time.Time) {
	defer c.lib.lock()()
	if c.version.Load() != version || c.evicted {
		return // the definitions may be out of date
	}
	cache := c.lib.cache()
	var adopted map[*analysis]bool
	if c.shared.current {
		offered := make([]*analysis, len(nodes))
		for i, n := range nodes {
			offered[i] = n.analysis
		}
		cache.withLock(func() { adopted = cache.adopt(c.shared.set, offered) })
	}
	for _, n := range nodes {
		key := n.key()
		e := c.entries[key]
		if e != nil && e.module != nil && e.knowledge == codeUnknown && n.knowledge != codeUnknown {
			c.clear(provisionalOnly) // other cached results may also stem from the query that was rejected
			e = nil
		}
		switch {
		case adopted[n.analysis]:
			continue
		case e == nil:
			e = c.newEntry(key)
		case e.module != nil:
			continue
		}
		e.result = n.result
		size := 0
		if n.module == nil {
			first := firstRetry
			if n.fetched && n.wantsFootprints() { // the object was too new for its date to identify it
				first = dateResolution
			}
			e.retryAt = now.Add(backoff(first, int(e.failures), maxRetryDelay)).UnixNano()
			e.failures = min(e.failures+1, maxDoublings)
		} else {
			e.module, size = c.lib.part.intern(n.module)
		}
		if e.provisional && c.recheckAt.IsZero() {
			c.recheckAt = now.Add(uncheckedLifetime)
		}
		if !c.searchDue.Load() || c.key.private() {
			e.analysis = nil
		}
		e.updateSize(size)
	}
	c.updateSize()
}

// searchedAt reports whether the searches of the definitions are up to date as of the given
// change event. A search finds out which login values, such as the host name, the code reads.
// Without that knowledge, a request needs a connection that was opened with its own client's
// values.
func (c *catalog) searchedAt(event uint64) bool {
	return c.usableAt(event) && !c.searchDue.Load() && !c.othersUnsearched.Load()
}
