package status

import (
	"sync"
	"time"
)

// cachedClientCounts caches the number of clients of each bucket. The longer counting took, the
// longer the result is cached.
type cachedClientCounts struct {
	mu       sync.Mutex
	byBucket map[string]int
	expires  time.Time
}

// clientsByBucket returns a map that the caller must not change.
func (n *Node) clientsByBucket() map[string]int {
	c := &n.clientCounts
	c.mu.Lock()
	defer c.mu.Unlock()
	if start := time.Now(); !start.Before(c.expires) {
		c.byBucket = n.Sessions.ClientsByBucket()
		c.expires = time.Now().Add(overviewTTLFactor * time.Since(start))
	}
	return c.byBucket
}
