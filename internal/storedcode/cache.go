package storedcode

import (
	"cmp"
	"container/list"
	"crypto/rand"
	"slices"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/statement"
)

// DefaultCacheBytes is the limit of a Cache without MaxBytes.
const DefaultCacheBytes = 256 << 20

// Cache is the memory of one or more libraries: an LRU list bounded by bytes. The
// zero value is ready to use, by many goroutines.
type Cache struct {
	// MaxBytes is the limit; 0 means DefaultCacheBytes. It must not change after first use.
	MaxBytes int

	mu       sync.Mutex // also guards every library in the cache, where it is called "the lock"
	lru      list.List  // of cached; the front was used last
	bytes    int
	harmless []*statement.Module // shared by all entries with an equal summary
	sets     map[codeKey]*codeSet
	setBytes int // their part of bytes
	saltText string

	versions  atomic.Uint64 // source of version numbers that never repeat
	evictions atomic.Uint64
}

// cached is a view, a catalog or an entry.
type cached interface {
	// evict removes the value from its owner and from the cache. Cache.mu is held.
	evict()
}

// slot is the place of a value in the cache. The zero value is not cached.
type slot struct {
	element *list.Element
	size    int
}

// slotBytes is what a list element and a map slot add to each value.
const slotBytes = 96

// Bytes returns the estimated memory in use.
func (c *Cache) Bytes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

// Evictions returns how many values have been dropped for lack of memory.
func (c *Cache) Evictions() uint64 { return c.evictions.Load() }

func (c *Cache) limit() int { return cmp.Or(c.MaxBytes, DefaultCacheBytes) }

// salt returns the salt of all digests. It takes the lock.
func (c *Cache) salt() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.saltText == "" {
		c.saltText = rand.Text()
	}
	return c.saltText
}

// put adds or resizes a value and makes it the most recently used. The caller must
// call trim before it releases mu.
func (c *Cache) put(s *slot, v cached, size int) {
	if s.element == nil {
		s.element = c.lru.PushFront(v)
	}
	c.touch(s)
	size += slotBytes
	c.bytes += size - s.size
	s.size = size
}

func (c *Cache) touch(s *slot) {
	if s.element != nil {
		c.lru.MoveToFront(s.element)
	}
}

func (c *Cache) remove(s *slot) {
	if s.element != nil {
		c.lru.Remove(s.element)
		c.bytes -= s.size
		*s = slot{}
	}
}

// minValues stay cached whatever their size. Otherwise code that does not fit could never be known.
const minValues = 16

// trim evicts the least recently used values until the rest fits.
func (c *Cache) trim() {
	for c.bytes > c.limit() && c.lru.Len() > minValues {
		c.lru.Back().Value.(cached).evict()
		c.evictions.Add(1)
	}
}

// maxHarmless bounds the shared summaries, which differ in a few effect bits only.
const maxHarmless = 64

// intern returns a summary equal to m, and the bytes that keeping it adds.
func (c *Cache) intern(m *statement.Module) (_ *statement.Module, size int) {
	if !m.Harmless() {
		return m, m.Size()
	}
	if i := slices.IndexFunc(c.harmless, m.Same); i >= 0 {
		return c.harmless[i], 0
	}
	if len(c.harmless) == maxHarmless {
		return m, m.Size()
	}
	c.harmless = append(c.harmless, m)
	return m, 0
}
