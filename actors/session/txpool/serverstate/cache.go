package serverstate

import (
	"hash/maphash"

	lru "github.com/hashicorp/golang-lru/v2"

	"sluice.internal/sluice.git/analysis/statement"
)

// cacheSize bounds a Cache: an entry has about 350 bytes, and applications use few combinations.
const cacheSize = 2048

// Cache remembers the results of read-backs. The key is the login, the settings that the analyzer
// predicted, and the SESSIONSTATE value that the server reported. When that combination recurs, no
// query is needed. A Cache is safe for concurrent use.
type Cache struct {
	seed  maphash.Seed
	known *lru.Cache[cacheKey, statement.Settings]
}

type cacheKey struct {
	login     uint64
	options   statement.Options // those that are read back
	value     uint64            // hash of the reported value
	predicted statement.Settings
}

// NewCache returns an empty Cache.
func NewCache() *Cache {
	known, _ := lru.New[cacheKey, statement.Settings](cacheSize) // fails only for sizes below 1
	return &Cache{maphash.MakeSeed(), known}
}

// Clear removes all entries.
func (c *Cache) Clear() { c.known.Purge() }

// Lesson holds the cache misses of one Tracker.Check. After the caller has read the settings from
// the server, Learn stores them under those keys.
type Lesson struct{ keys []cacheKey }

// Learn stores the settings that were read back directly after the Check.
func (l Lesson) Learn(read statement.Settings, cache *Cache) {
	for _, key := range l.keys {
		if values := (statement.Settings{}).Adopt(read, key.options); values.Unknown() == 0 {
			cache.known.Add(key, values)
		}
	}
}
