package storedcode

import (
	"cmp"
	"container/list"
	"slices"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/analysis/statement"
)

// DefaultCacheBytes is the limit of a Cache without MaxBytes.
const DefaultCacheBytes = 256 << 20

// Cache stores the code summaries and related data of one or more Library values, up to a limit
// in bytes. The zero value is ready for concurrent use.
type Cache struct {
	// MaxBytes is the limit; 0 means DefaultCacheBytes. After first use, call SetLimit instead.
	MaxBytes int

	mu         sync.Mutex   // may be taken under a library's lock; it also guards the code sets
	partitions []*partition // the non-empty partitions
	sets       map[codeKey]*codeSet
	searched   map[string]*codeSet // by manifest digest: a set that holds the search findings for that code
	claims     map[string]progress // by manifest digest: the latest search in progress
	setBytes   int                 // memory used by the code sets; included in the bytes field

	limitOverride atomic.Int64 // replaces MaxBytes unless it is 0
	bytes         atomic.Int64
	indexBytes    atomic.Int64  // memory used by object indexes; included in the bytes field
	lruClock      atomic.Uint64 // advances with each value that is stored
	lastVersion   atomic.Uint64 // source of version numbers that never repeat
	evictions     atomic.Uint64
}

// partition is one library's part of a Cache. Each has its own lock, so that buckets do not wait for each other.
type partition struct {
	mu       sync.Mutex // also serves as the library's lock
	cache    *Cache
	lru      list.List           // holds *lruSlot, most recently used first
	interned []*statement.Module // deduplicated summaries; entries with equal summaries share one
	oldest   atomic.Uint64       // last use of the next value to evict; 0: there is none
}

// cacheValue is a value in the cache: a View, a catalog or an entry.
type cacheValue interface {
	// evict removes the value from its owner and from the cache. The caller holds
	// the library's lock.
	evict()
}

// lruSlot is a value's position in the cache's LRU list. The zero slot means that
// the value is not cached.
type lruSlot struct {
	element *list.Element
	value   cacheValue
	size    int
	used    uint64 // Cache.lruClock at the last use
}

// slotBytes is the overhead that a list element and a map slot add to each value.
const slotBytes = 96

// Bytes returns the estimated memory in use.
func (c *Cache) Bytes() int { return int(c.bytes.Load()) }

// Evictions returns how many values have been dropped for lack of memory.
func (c *Cache) Evictions() uint64 { return c.evictions.Load() }

// Limit returns the limit in bytes.
func (c *Cache) Limit() int {
	return cmp.Or(int(c.limitOverride.Load()), c.MaxBytes, DefaultCacheBytes)
}

// SetLimit changes the limit to a positive value. It evicts the excess first, one value at a time,
// so that no request has to.
func (c *Cache) SetLimit(bytes int) {
	// The limit on iterations ends the loop even if values are added as fast as they are evicted.
	for left := c.Bytes() / slotBytes; left > 0 && c.Bytes() > bytes; left-- {
		victim := c.leastRecent(nil)
		if victim == nil {
			break
		}
		victim.mu.Lock()
		victim.evictOldest()
		victim.mu.Unlock()
	}
	c.limitOverride.Store(int64(bytes))
}

// put adds or resizes a value and makes it the most recently used. The caller must
// call trim before it releases mu.
func (p *partition) put(s *lruSlot, v cacheValue, size int) {
	c := p.cache
	if p.lru.Len() == 0 {
		c.mu.Lock()
		c.partitions = append(c.partitions, p)
		c.mu.Unlock()
	}
	if s.element == nil {
		s.element, s.value = p.lru.PushFront(s), v
	}
	c.lruClock.Add(1)
	p.touch(s)
	size += slotBytes
	c.bytes.Add(int64(size - s.size))
	s.size = size
}

func (p *partition) touch(s *lruSlot) {
	if s.element != nil {
		s.used = p.cache.lruClock.Load()
		p.lru.MoveToFront(s.element)
		p.publishOldest()
	}
}

func (p *partition) remove(s *lruSlot) {
	if s.element == nil {
		return
	}
	c := p.cache
	p.lru.Remove(s.element)
	p.publishOldest()
	c.bytes.Add(-int64(s.size))
	*s = lruSlot{}
	if p.lru.Len() == 0 {
		c.mu.Lock()
		c.partitions = slices.DeleteFunc(c.partitions, func(o *partition) bool { return o == p })
		c.mu.Unlock()
	}
}

// minValues is how many values of each library stay cached whatever their size. Otherwise
// code that exceeds the cache limit would never have a summary.
const minValues = 16

func (p *partition) publishOldest() {
	var used uint64
	if p.lru.Len() > minValues {
		used = p.lru.Back().Value.(*lruSlot).used
	}
	p.oldest.Store(used)
}

// trim evicts the least recently used values of any library until the rest fits. Waiting for another
// library's lock could deadlock, so it skips locked libraries.
func (p *partition) trim() {
	var busy []*partition
	for c := p.cache; c.Bytes() > c.Limit(); {
		switch victim := c.leastRecent(busy); {
		case victim == nil:
			return
		case victim == p:
			p.evictOldest()
		case victim.mu.TryLock():
			victim.evictOldest()
			victim.mu.Unlock()
		default:
			busy = append(busy, victim)
		}
	}
}

func (p *partition) evictOldest() {
	if p.lru.Len() > minValues {
		p.lru.Back().Value.(*lruSlot).value.evict()
		p.cache.evictions.Add(1)
	}
}

// leastRecent returns the partition with the oldest value that may be evicted, or nil.
func (c *Cache) leastRecent(except []*partition) (found *partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var least uint64
	for _, p := range c.partitions {
		if used := p.oldest.Load(); used != 0 && (found == nil || used < least) && !slices.Contains(except, p) {
			found, least = p, used
		}
	}
	return found
}

// maxInterned limits the number of deduplicated summaries. They differ only in a
// few effect bits.
const maxInterned = 64

// intern returns a summary equal to m, shared if possible, and the additional
// bytes needed to store it.
func (p *partition) intern(m *statement.Module) (_ *statement.Module, size int) {
	if !m.Harmless() {
		return m, m.Size()
	}
	if i := slices.IndexFunc(p.interned, m.Same); i >= 0 {
		return p.interned[i], 0
	}
	if len(p.interned) == maxInterned {
		return m, m.Size()
	}
	p.interned = append(p.interned, m)
	return m, 0
}
