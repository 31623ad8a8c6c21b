package spidalias

import (
	"cmp"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
)

// A process leases blocks in three steps. It calls Claim, reads the Holdings of every other process, and calls
// Confirm. Of two processes that claim the same block, at least one therefore sees the other's claim.

const (
	// spareShare is the inverse of the share of each band that the fleet leases ahead of need. The spare numbers
	// serve a burst of logins, and the time in which no block can be leased.
	spareShare = 4
	// maxRetiredSpare limits the spare numbers that a retired process keeps in each band.
	maxRetiredSpare = 256
)

// Others is what a process knows about the rest of the fleet.
type Others struct {
	Taken     Blocks  // the blocks that this process must not lease
	Kept      Numbers // the numbers that the retired processes of its node still use
	Processes int     // how many other processes lease blocks
}

// Wakes receives a value when the pool needs the next Claim, or when its Holdings must be announced.
func (p *Pool) Wakes() <-chan struct{} { return p.wake }

// Wake sends a value to Wakes, unless one is pending.
func (p *Pool) Wake() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Holdings returns the blocks of this process.
func (p *Pool) Holdings() Holdings {
	p.mu.Lock()
	defer p.mu.Unlock()
	h := Holdings{Version: formatVersion, Sequence: p.stated.Sequence, Retired: p.retired, Storers: p.storers.text}
	held := p.open
	for block := range blockCount {
		used := p.inUse(block)
		if used|p.passed.in(block) != 0 {
			held.add(block)
		}
		if p.open.has(block) {
			used = math.MaxUint16
		}
		if p.retired {
			h.Kept.set(block, used)
		}
	}
	h.HeldLow, h.HeldHigh = held.split()
	h.ClaimedLow, h.ClaimedHigh = p.claimed.split()
	if h != p.stated {
		h.Sequence++
	}
	p.stated = h
	return h
}

// inUse returns one bit for each number of a block that a client of any bucket has.
func (p *Pool) inUse(block int) (used uint16) {
	for i, holders := range p.holders[block*blockSize:][:blockSize] {
		used |= uint16(min(holders, 1)) << i
	}
	return used
}

// allBuckets returns the buckets that use a number, and an empty one for all others.
func (p *Pool) allBuckets() []*Bucket {
	all := []*Bucket{{pool: p}}
	for b := range p.buckets {
		all = append(all, b)
	}
	return all
}

// free returns the fewest free numbers of any bucket.
func (p *Pool) free(in band) int {
	fewest := Count
	for _, b := range p.allBuckets() {
		fewest = min(fewest, b.free(in))
	}
	return fewest
}

func (p *Pool) short(in band) bool { return p.free(in) <= p.bands[in].spare/2 }

// Short reports whether a bucket has used up half of its spare numbers, so that the pool needs more blocks.
func (p *Pool) Short() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.retired && (p.short(high) || p.short(low) && !p.bands[low].exhausted)
}

// Scarce reports whether clients fetch aliases, and a bucket has few left in both bands.
func (p *Pool) Scarce() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.demanded && !p.retired && p.short(low) && p.short(high)
}

// ranked returns those blocks of a band for which include is true. The fullest come first, because the node must hold
// them anyway, and then the open ones. The rest has a random order, so that two processes rarely claim the same block.
func (p *Pool) ranked(in band, include func(block int) bool) (order []int) {
	var rank [blockCount]int
	for block, to := in.blocks(); block < to; block++ {
		if !include(block) {
			continue
		}
		order = append(order, block)
		rank[block] = 2 * bits.OnesCount16(p.inUse(block)|p.reserved.in(block))
		if p.open.has(block) {
			rank[block]++
		}
	}
	rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(rank[b], rank[a]) })
	return order
}

// needed returns how many of the leading blocks give every bucket the wanted free numbers.
func (p *Pool) needed(order []int, wanted int) (most int) {
	for _, b := range p.allBuckets() {
		n := 0
		for free := 0; free < wanted && n < len(order); n++ {
			free += bits.OnesCount16(b.freeIn(order[n]))
		}
		most = max(most, n)
	}
	return most
}

// keepOnly closes the blocks in order, except for the leading ones that provide the wanted free numbers.
func (p *Pool) keepOnly(order []int, wanted int) {
	for _, block := range order[p.needed(order, wanted):] {
		p.open.remove(block)
	}
}

// Claim chooses the blocks that the process lacks. They include blocks that its clients have brought from a retired
// process, so that Confirm can give up unused ones instead.
func (p *Pool) Claim(o *Others) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retired {
		return
	}
	p.reserved = o.Kept
	for in := range bandCount {
		from, to := in.blocks()
		s := &p.bands[in]
		s.spare = max((to-from)*blockSize/(spareShare*(o.Processes+1)), 2*blockSize)
		order := p.ranked(in, func(block int) bool { return p.open.has(block) || !o.Taken.has(block) })
		s.exhausted = !slices.ContainsFunc(order, func(block int) bool { return !p.open.has(block) })
		if unused := slices.IndexFunc(order, p.isUnused); unused >= 0 { // leave half of them for the other processes
			order = order[:(unused+len(order)+1)/2]
		}
		for _, block := range order[:p.needed(order, s.spare)] {
			if !p.open.has(block) {
				p.claimed.add(block)
			}
		}
	}
}

func (p *Pool) isUnused(block int) bool {
	return !p.open.has(block) && p.inUse(block)|p.reserved.in(block) == 0
}

// Confirm leases the claimed blocks, except for those that another process has. It gives up blocks that the process has
// in excess.
func (p *Pool) Confirm(o *Others) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retired {
		return
	}
	p.reserved = o.Kept
	for in := range bandCount {
		grown := false
		for block := range p.claimed.between(in.blocks()) {
			if !o.Taken.has(block) {
				p.open.add(block)
				grown = true
			}
		}
		if spare := p.bands[in].spare; grown || p.free(in) > 2*spare {
			p.keepOnly(p.ranked(in, p.open.has), spare)
		}
	}
	p.claimed = Blocks{}
}

// Withdraw drops the claim, because the holdings of some process are unknown.
func (p *Pool) Withdraw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.claimed = Blocks{}
}

// Retire hands the lease over to the process's successor. The pool keeps a few free numbers for its remaining clients,
// because some have only just logged in. A further call can lower their number.
func (p *Pool) Retire(clients int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.retired, p.claimed = true, Blocks{}
	for in := range bandCount {
		emptiestFirst := p.ranked(in, p.open.has)
		slices.Reverse(emptiestFirst)
		p.keepOnly(emptiestFirst, min(clients, maxRetiredSpare))
	}
}

// Retired reports whether Retire has been called.
func (p *Pool) Retired() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.retired
}

// Revoke gives up the blocks that another node holds, and returns how many aliases are lost with them. Two nodes
// hold the same block only if the fleet has taken one of them for dead.
func (p *Pool) Revoke(held Blocks) (lost int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for block := range held.all() {
		p.open.remove(block)
		p.passed.set(block, 0)
		if p.inUse(block) == 0 {
			continue
		}
		p.generations[block].Add(1)
		for b := range p.buckets {
			for i := block * blockSize; i < (block+1)*blockSize; i++ {
				if b.uses(i) {
					b.vacate(i)
					lost++
				}
			}
		}
	}
	return lost
}
