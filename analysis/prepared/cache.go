package prepared

import (
	"math"
	"slices"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"sluice.internal/sluice.git/tds"
)

// Scope is the context, apart from its text, that determines a statement's meaning.
type Scope struct {
	Database string
	Settings uint64 // fingerprint of the SET options in force
}

// key identifies a prepared statement in a connection's cache.
type key struct {
	stmt   *Statement
	scope  Scope
	cursor bool // a handle of sp_cursorprepare, for sp_cursorexecute
}

// entry is a statement that a connection has prepared.
type entry struct {
	reference    reference // guarded by Store.mu
	serverHandle int32
	used         uint64 // the value of Cache.request when the statement was last used
}

// Evicted handles are freed in batches. Cleanup frees up to cleanupBatchSize of them, and Due reports
// true once there are cleanupThreshold.
const (
	cleanupBatchSize = 64
	cleanupThreshold = 32
)

// maxCachedBytes limits the size of the statements that a connection keeps between requests.
const maxCachedBytes = 2 * maxStatementBytes

// Cache records the statements prepared on one connection. Only the connection's
// current holder may use it, from one goroutine at a time. Close is the exception.
type Cache struct {
	store         *Store
	references    cacheReferences             // guarded by Store.mu
	entries       *simplelru.LRU[key, *entry] // each entry holds a reference to its statement
	request       uint64                      // sequence number of the current request
	handlesToFree []int32                     // handles to free on the server; those of prepared cursors are negated
	bytes         int                         // size of the statements in entries
	untranslated  untranslatedHandles
}

// NewCache returns the cache of a new connection.
func (s *Store) NewCache() *Cache {
	// The LRU has no size limit. Cache.trim evicts instead, because the statements of
	// the current request must stay even if they exceed the limit.
	c := &Cache{store: s}
	c.entries, _ = simplelru.NewLRU(math.MaxInt, c.onRemove) // cannot fail: the size is positive
	return c
}

func (c *Cache) onRemove(k key, e *entry) {
	c.bytes -= k.stmt.size()
	c.store.releaseCached(&c.references, &e.reference)
}

// Len returns the number of cached statements.
func (c *Cache) Len() int { return c.entries.Len() }

// Forget empties the cache because the connection is about to be reset.
// Call it before Prepare for a request that is sent with or after the reset. Waiting
// for the server to confirm the reset would be too late: by then the cache may contain
// new statements.
func (c *Cache) Forget() {
	for c.entries.Len() > 0 { // not Purge, whose cost grows with the LRU's peak size
		c.entries.RemoveOldest()
	}
	c.handlesToFree = nil
	c.untranslated = untranslatedHandles{}
}

// Close releases the statements of a connection that has closed. Any goroutine may call it at any time.
// The connection's holder can still use the cache, which then keeps no statement in the Store.
func (c *Cache) Close() { c.store.closeReferences(&c.references) }

// use returns the connection's handle of a statement and keeps it from being
// evicted while the current request runs.
func (c *Cache) use(k key) (real int32, ok bool) {
	e, ok := c.entries.Get(k)
	if !ok {
		return 0, false
	}
	e.used = c.request
	return e.serverHandle, true
}

// put records a server handle. A previous handle for the same key is queued to be freed.
func (c *Cache) put(k key, real int32) {
	e, ok := c.entries.Get(k)
	if !ok {
		e = &entry{reference: reference{stmt: k.stmt}, serverHandle: real, used: c.request}
		c.store.retain(&c.references, &e.reference)
		c.bytes += k.stmt.size()
		c.entries.Add(k, e)
		return
	}
	if e.serverHandle != real {
		c.discard(k, e.serverHandle)
	}
	e.serverHandle, e.used = real, c.request
}

// remove deletes a statement. The caller becomes responsible for its handle.
func (c *Cache) remove(k key) (real int32, ok bool) {
	e, ok := c.entries.Peek(k)
	if !ok {
		return 0, false
	}
	c.entries.Remove(k)
	return e.serverHandle, true
}

// owns reports whether a number is one of the handles recorded here.
func (c *Cache) owns(real int32) bool {
	for _, e := range c.entries.Values() {
		if e.serverHandle == real {
			return true
		}
	}
	return slices.Contains(c.handlesToFree, real)
}

// trim makes room for the given number of new statements by evicting the least recently used ones.
// Their handles are queued to be freed. The current request's statements are never evicted, even if
// the cache then exceeds its limit.
func (c *Cache) trim(more int) {
	for c.entries.Len()+more > c.store.limits.Cached {
		if _, e, ok := c.entries.GetOldest(); !ok || e.used == c.request {
			return
		}
		c.evictOldest()
	}
}

// trimBytes enforces maxCachedBytes after a request.
func (c *Cache) trimBytes() {
	for c.bytes > maxCachedBytes {
		c.evictOldest()
	}
}

func (c *Cache) evictOldest() {
	k, e, _ := c.entries.RemoveOldest()
	c.store.evicted.Add(1)
	c.discard(k, e.serverHandle)
}

// discard queues a handle to be freed.
func (c *Cache) discard(k key, real int32) {
	if k.cursor {
		real = -real
	}
	c.handlesToFree = append(c.handlesToFree, real)
}

// Due reports whether enough handles are waiting to be freed that Cleanup should be
// sent when the connection is next released.
func (c *Cache) Due() bool {
	c.trim(0)
	return len(c.handlesToFree) >= cleanupThreshold
}

// Cleanup appends the payload of an RPC message that frees evicted handles, or returns
// nil if there are none. Send it outside a transaction and read its whole response;
// errors in the response do not matter. The handles count as freed immediately.
func (c *Cache) Cleanup(dst []byte, v tds.Version) []byte {
	free := c.takeHandlesToFree(cleanupBatchSize)
	if len(free) == 0 {
		return nil
	}
	return appendUnprepares(tds.AppendAllHeaders(dst, 0, v), free, v)
}

// takeHandlesToFree removes and returns up to n of the handles that are waiting to be freed.
func (c *Cache) takeHandlesToFree(n int) []int32 {
	n = min(n, len(c.handlesToFree))
	if n == 0 {
		return nil
	}
	free := slices.Clone(c.handlesToFree[:n])
	c.handlesToFree = slices.Delete(c.handlesToFree, 0, n)
	if len(c.handlesToFree) == 0 {
		c.handlesToFree = nil
	}
	return free
}
