package storedcode

import (
	"sync"
	"sync/atomic"
	"time"
)

// starvedAfter is how long a worker may wait for a connection of a full pool before a hold gives way.
const starvedAfter = time.Second

// holds counts the connections that clients keep only because they have run unread code. They may
// take half of the pool, and one gives way if the code cannot be read for lack of a connection.
type holds struct {
	taken atomic.Int32

	mu      sync.Mutex
	waiting int       // workers that wait for a connection
	since   time.Time // when one last got a connection, began to wait alone, or a hold gave way
}

func maxHolds(poolSize int) int { return poolSize / 2 }

// take reports whether another connection of a pool may be held.
func (h *holds) take(poolSize int) bool {
	for {
		n := h.taken.Load()
		if int(n) >= maxHolds(poolSize) {
			return false
		}
		if h.taken.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

func (h *holds) release() { h.taken.Add(-1) }

// connecting records that a worker waits for a connection, until it calls done.
func (h *holds) connecting() (done func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.waiting++; h.waiting == 1 {
		h.since = time.Now()
	}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.waiting--
		h.since = time.Now()
	}
}

// mustGiveWay reports whether the caller must end its hold. It tells one caller at a time.
func (h *holds) mustGiveWay(poolSize, inUse int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	starved, excess := h.waiting > 0 && inUse >= poolSize, int(h.taken.Load()) > maxHolds(poolSize)
	if now := time.Now(); excess && now.Sub(h.since) >= firstRetry || starved && now.Sub(h.since) >= starvedAfter {
		h.since = now
		return true
	}
	return false
}
