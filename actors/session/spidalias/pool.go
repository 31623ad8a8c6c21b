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
	holders [indexCount]uint32   // how many buckets use each number
	buckets map[*Bucket]struct{} // the buckets that use a number
	bands   [bandCount]supply
	// reserved is Others.Kept. A retired process keeps the last value, because it cannot see where those clients go.
	reserved Numbers
	passed   Numbers // see Alias.Pass
	retired  bool
	demanded bool     // a client has asked for a number
	stated   Holdings // the last result of Holdings
	storers  storers
}

// supply is the state of one band.
type supply struct {
	next      int  // the offset where the search for a number starts, so that a freed one is reused late
	spare     int  // how many free numbers each bucket should have
	exhausted bool // the last Claim found no further block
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
	// crowded means that the server's own session IDs are near the low band.
	crowded atomic.Bool
}

// NewBucket returns the aliases of a further bucket.
func (p *Pool) NewBucket() *Bucket { return &Bucket{pool: p} }

func (b *Bucket) uses(i int) bool { return b.used[i/blockSize]&(1<<(i%blockSize)) != 0 }

// crowdedFrom is the session ID from which a server may soon assign those of the low band.
const crowdedFrom = First - 500

// NoteSessionID records the ID of a session on the bucket's server.
func (b *Bucket) NoteSessionID(id uint16) {
	if id >= crowdedFrom && b != nil && !b.crowded.Load() {
		b.crowded.Store(true)
	}
}

// Lowest returns the lowest number that is an alias rather than the ID of a session on the bucket's server.
func (b *Bucket) Lowest() int {
	if b != nil && b.crowded.Load() {
		return FirstHigh
	}
	return First
}

// freeIn returns one bit for each number of a block that the bucket could hand out.
func (b *Bucket) freeIn(block int) uint16 {
	const belowFirst = 1<<((First-base)%blockSize) - 1
	free := ^(b.used[block] | b.pool.reserved.in(block) | b.pool.passed.in(block))
	if block == firstBlock {
		free &^= belowFirst
	}
	return free
}

// free returns how many numbers of a band the bucket can still hand out.
func (b *Bucket) free(in band) (n int) {
	for block := range b.pool.open.between(in.blocks()) {
		n += bits.OnesCount16(b.freeIn(block))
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
	p.demanded = true
	in := low
	if b.crowded.Load() {
		in = high
	}
	for ; in < bandCount; in++ {
		if s := &p.bands[in]; b.free(in) <= s.spare/2 && (in == high || !s.exhausted) {
			p.Wake()
		}
		if i := b.cheapest(in); i >= 0 {
			return b.occupy(i), true
		}
	}
	return a, false
}

// cheapest returns the index of the next number to hand out, or -1.
func (b *Bucket) cheapest(in band) int {
	p, s := b.pool, &b.pool.bands[in]
	from, to := in.blocks()
	first, count := from*blockSize, (to-from)*blockSize
	best := -1
	for step := 0; step < count && (best < 0 || p.cost(best) > 0); step++ {
		i := first + (s.next+step)%count
		free := p.open.has(i/blockSize) && b.freeIn(i/blockSize)&(1<<(i%blockSize)) != 0
		if free && (best < 0 || p.cost(i) < p.cost(best)) {
			best = i
		}
	}
	if best >= 0 {
		s.next = best - first + 1
	}
	return best
}

// cost ranks the free numbers. A client can keep a number that no other bucket uses when it moves. Numbers such as 8000,
// 8192 and 9999 come last, because they are common in SQL, and a request that contains its client's alias can be refused.
func (p *Pool) cost(i int) uint32 {
	if n := base + i; n%50 == 0 || n%1024 == 0 || n%1111 == 0 {
		return math.MaxUint32
	}
	return p.holders[i]
}

// Adopt returns the alias of a client that another process of the node has passed. That process still holds the
// number's block. The alias is lost if the number is not an alias, or if another client has it. ok is false if the
// pool is retired, and so must not get the client.
func (b *Bucket) Adopt(number uint16) (a Alias, ok bool) {
	if b == nil || number < First || number > Last {
		return LostAlias(number), true
	}
	b.pool.mu.Lock()
	defer b.pool.mu.Unlock()
	if b.pool.retired || b.uses(int(number-base)) {
		return LostAlias(number), !b.pool.retired
	}
	b.pool.Wake()
	return b.occupy(int(number - base)), true
}

func (b *Bucket) occupy(i int) Alias {
	p := b.pool
	b.used[i/blockSize] |= 1 << (i % blockSize)
	b.count++
	p.holders[i]++
	p.buckets[b] = struct{}{}
	return Alias{bucket: b, number: uint16(base + i), generation: p.generations[i/blockSize].Load()}
}

func (b *Bucket) vacate(i int) {
	b.used[i/blockSize] &^= 1 << (i % blockSize)
	b.count--
	b.pool.holders[i]--
	if b.count == 0 {
		delete(b.pool.buckets, b)
	}
	if b.pool.retired { // the successor may now use the number
		b.pool.Wake()
	}
}

// Alias is one client's number. Number may be called by any goroutine, and the other methods by one at a time.
type Alias struct {
	bucket     *Bucket // nil once the client has no right to the number
	generation uint32
	number     uint16
}

// LostAlias returns an alias to which its client has no right any more.
func LostAlias(number uint16) Alias { return Alias{number: number} }

// Number returns the number that the client has seen.
func (a *Alias) Number() uint16 { return a.number }

// Lost reports whether another client may have the same number.
func (a *Alias) Lost() bool {
	return a.bucket == nil || a.bucket.pool.generations[a.index()/blockSize].Load() != a.generation
}

func (a *Alias) index() int { return int(a.number - base) }

// Pass records that the client may continue in another process. For as long as this process runs, it does not hand out
// the number again, and holds its block against other nodes.
func (a *Alias) Pass() {
	if a.bucket == nil {
		return
	}
	p := a.bucket.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if !a.Lost() {
		p.passed.add(a.index())
	}
}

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
	from.vacate(a.index())
}
