package kerberos

import (
	"crypto/sha256"
	"hash/maphash"
	"sync"
	"time"
)

// replayCapacity is the number of authenticators that a replay cache stores, in about 16 MB.
const replayCapacity = 1 << 18

// replayCache admits each authenticator at most once.
//
// When it evicts an entry, that entry's timestamp becomes the client's floor: only later
// timestamps are admitted. A full cache therefore neither admits a replay nor stops new logins.
type replayCache struct {
	capacity int
	seed     maphash.Seed

	mu     sync.Mutex
	seen   map[[16]byte]struct{}
	queue  []replayEntry // in order of arrival
	floors [4096]int64   // timestamp floors, indexed by a hash of the client's name
}

type replayEntry struct {
	sum   [16]byte
	stamp int64 // Unix microseconds
	floor *int64
}

func newReplayCache(capacity int) *replayCache {
	return &replayCache{capacity: capacity, seed: maphash.MakeSeed(), seen: map[[16]byte]struct{}{}}
}

// admit records a verified authenticator, and reports whether it is new.
func (c *replayCache) admit(client string, ciphertext []byte, stamp, now time.Time) bool {
	sum := sha256.Sum256(ciphertext)
	e := replayEntry{[16]byte(sum[:]), stamp.UnixMicro(), &c.floors[maphash.String(c.seed, client)%uint64(len(c.floors))]}
	tooOld := now.Add(-maxSkew).UnixMicro()

	c.mu.Lock()
	defer c.mu.Unlock()
	if _, seen := c.seen[e.sum]; seen || e.stamp <= *e.floor {
		return false
	}
	for len(c.queue) > 0 && (len(c.queue) >= c.capacity || c.queue[0].stamp < tooOld) {
		oldest := c.queue[0]
		*oldest.floor = max(*oldest.floor, oldest.stamp)
		delete(c.seen, oldest.sum)
		c.queue = c.queue[1:]
	}
	c.seen[e.sum] = struct{}{}
	c.queue = append(c.queue, e)
	return true
}
