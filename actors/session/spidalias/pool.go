package spidalias

import (
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
)

// Pool has the aliases of one process. It is safe for concurrent use.
type Pool struct {
	wake chan struct{}
	// generations count how often each block was revoked. They are written only with mu held.
	generations [blockCount]atomic.Uint32

	mu      sync.Mutex
	open    Blocks               // the leased blocks whose numbers are handed out
	claimed Blocks               // see Claim
	holders [Count]uint32        // how many buckets use each number
	buckets map[*Bucket]struct{} // the buckets that use a number
	next    int                  // where the search for a number starts, so that a freed one is reused late
	spare   int                  // how many free numbers each bucket should have
	stated  Holdings             // the last result of Holdings
	storers storers
}

// NewPool returns a pool without blocks.
func NewPool() *Pool {
	return &Pool{wake: make(chan struct{}, 1), buckets: map[*Bucket]struct{}{}, storers: newStorers()}
}

// Bucket has the aliases of one bucket's clients in this process. A nil Bucket has no free number.
type Bucket struct {
	pool  *Pool
	used  [blockCount]uint16 // one bit for each number
	count int
}

// NewBucket returns the aliases of a further bucket.
func (p *Pool) NewBucket() *Bucket { return &Bucket{pool: p} }

func (b *Bucket) uses(i int) bool { return b.used[i/blockSize]&(1<<(i%blockSize)) != 0 }

// free returns how many numbers the bucket can still hand out.
func (b *Bucket) free() (n int) {
	for block := range b.pool.open.all() {
		n += blockSize - bits.OnesCount16(b.used[block])
	}
	return n
}

// Take returns a free alias. ok is false if there is none.
func (b *Bucket) Take() (a Alias, ok bool) {
	if b == nil {
		return a, false
	}
	p := b.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	best := -1
	for step := 0; step < Count && (best < 0 || p.cost(best) > 0); step++ {
		i := (p.next + step) % Count
		if p.open.has(i/blockSize) && !b.uses(i) && (best < 0 || p.cost(i) < p.cost(best)) {
			best = i
		}
	}
	if b.free() <= p.spare/2 {
		p.Wake()
	}
	if best < 0 {
		return a, false
	}
	p.next = best + 1
	return b.occupy(best), true
}

// cost ranks the free numbers. A client can keep a number that no other bucket uses when it moves. Round numbers come
// last, because they are common amounts, and a request that contains its client's alias can be refused.
func (p *Pool) cost(i int) uint32 {
	if (First+i)%50 == 0 {
		return math.MaxUint32
	}
	return p.holders[i]
}

// Adopt returns the alias of a client that another process of the node has passed. That process still holds the
// number's block. The alias is lost if the number is not an alias, or if another client has it.
func (b *Bucket) Adopt(number uint16) Alias {
	if b == nil || number < First || number > Last {
		return LostAlias(number)
	}
	b.pool.mu.Lock()
	defer b.pool.mu.Unlock()
	if b.uses(int(number - First)) {
		return LostAlias(number)
	}
	b.pool.Wake()
	return b.occupy(int(number - First))
}

func (b *Bucket) occupy(i int) Alias {
	p := b.pool
	b.used[i/blockSize] |= 1 << (i % blockSize)
	b.count++
	p.holders[i]++
	p.buckets[b] = struct{}{}
	return Alias{bucket: b, number: uint16(First + i), generation: p.generations[i/blockSize].Load()}
}

func (b *Bucket) vacate(i int) {
	b.used[i/blockSize] &^= 1 << (i % blockSize)
	b.count--
	b.pool.holders[i]--
	if b.count == 0 {
		delete(b.pool.buckets, b)
	}
}

// Alias is one client's number. Number may be called by any goroutine, and the other methods by one at a time.
type Alias struct {
	bucket     *Bucket // nil once the client has no right to the number
	generation uint32
	number     uint16
	passed     bool
}

// LostAlias returns an alias to which its client has no right any more.
func LostAlias(number uint16) Alias { return Alias{number: number} }

// Number returns the number that the client has seen.
func (a *Alias) Number() uint16 { return a.number }

// Lost reports whether another client may have the same number.
func (a *Alias) Lost() bool {
	return a.bucket == nil || a.bucket.pool.generations[a.index()/blockSize].Load() != a.generation
}

func (a *Alias) index() int { return int(a.number - First) }

// Pass keeps the number taken for as long as this process runs, because its client may continue in another.
func (a *Alias) Pass() { a.passed = true }

// Release frees the number.
func (a *Alias) Release() { a.MoveTo(nil) }

// MoveTo takes the same number in another bucket of the pool. The alias is lost if a client there has it.
func (a *Alias) MoveTo(to *Bucket) {
	from := a.bucket
	if from == nil || from == to {
		return
	}
	from.pool.mu.Lock()
	defer from.pool.mu.Unlock()
	lost := a.Lost()
	a.bucket = nil
	if lost {
		return
	}
	if to != nil && !to.uses(a.index()) {
		a.bucket = to.occupy(a.index()).bucket
	}
	if !a.passed {
		from.vacate(a.index())
	}
}
