package upload

import (
	"sync"
	"sync/atomic"
)

// Memory is the node's memory for unread results, a part of which requests may use.
type Memory interface {
	// Limit returns the size of that memory in bytes. It is 0 while nothing may be buffered.
	Limit() int
	// Reserve takes n more bytes for a client that has reserved held bytes, or returns false.
	Reserve(held, n int) bool
	// Release returns reserved bytes.
	Release(n int)
}

// Budget divides a quarter of a Memory among requests. A request never loses what it has, so each share must leave
// room for others: a bucket may hold only as much as remains free, and a request only as much as its bucket could
// still add. A nil Budget grants nothing.
type Budget struct {
	Memory Memory

	used     atomic.Int64 // written only with mu held
	mu       sync.Mutex
	byBucket map[string]int // has no entries for buckets that hold nothing
}

// Used returns the number of bytes that requests hold.
func (b *Budget) Used() int64 { return b.used.Load() }

// reserve takes n more bytes for a request that has reserved held bytes, or returns false.
func (b *Budget) reserve(bucket string, held, n int) bool {
	if b == nil {
		return false
	}
	quarter := b.Memory.Limit() / 4
	b.mu.Lock()
	defer b.mu.Unlock()
	free, ofBucket := quarter-int(b.used.Load())-n, b.byBucket[bucket]+n
	if held+n > free-ofBucket || !b.Memory.Reserve(held, n) {
		return false
	}
	if b.byBucket == nil {
		b.byBucket = map[string]int{}
	}
	b.byBucket[bucket] = ofBucket
	b.used.Add(int64(n))
	return true
}

func (b *Budget) release(bucket string, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.byBucket[bucket] -= n
	if b.byBucket[bucket] == 0 {
		delete(b.byBucket, bucket)
	}
	b.used.Add(int64(-n))
	b.Memory.Release(n)
}
