package status

import (
	"sync"
	"time"
)

// costFactor is the lifetime of a costly value, as a multiple of the time that it took to build.
const costFactor = 20

// cached keeps a value briefly, so that its cost does not grow with the number of viewers.
type cached[T any] struct {
	mu      sync.Mutex
	value   T
	expires time.Time
}

// get returns the value, which the caller must not change. A value that it builds lasts for ttl, or for factor times
// the duration of build if that is longer.
func (c *cached[T]) get(ttl, factor time.Duration, build func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if start := time.Now(); !start.Before(c.expires) {
		c.value = build()
		c.expires = time.Now().Add(max(ttl, factor*time.Since(start)))
	}
	return c.value
}
