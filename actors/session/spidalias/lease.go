package spidalias

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// A process leases blocks in three steps. It calls Claim, reads the Holdings of every other process, and calls
// Confirm. Of two processes that claim the same block, at least one therefore sees the other's claim.

// spareShare is the inverse of the share of all numbers that the fleet leases ahead of need. The spare numbers
// serve a burst of logins, and the time in which no block can be leased.
const spareShare = 4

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
	h := Holdings{Sequence: p.stated.Sequence, Held: p.open, Claimed: p.claimed, Storers: p.storers.text}
	for block := range blockCount {
		if p.numbersInUse(block) > 0 {
			h.Held.add(block)
		}
	}
	if h != p.stated {
		h.Sequence++
	}
	p.stated = h
	return h
}

func (p *Pool) numbersInUse(block int) (n int) {
	for _, holders := range p.holders[block*blockSize:][:blockSize] {
		n += int(min(holders, 1))
	}
	return n
}

// free returns the fewest free numbers of any bucket.
func (p *Pool) free() int {
	fewest := (&Bucket{pool: p}).free()
	for b := range p.buckets {
		fewest = min(fewest, b.free())
	}
	return fewest
}

// Short reports whether a bucket has used up half of its spare numbers.
func (p *Pool) Short() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.free() <= p.spare/2
}

// Claim chooses the blocks that the process lacks, or gives up those that it has in excess. taken are the blocks
// that other processes are known to have, and processes is the size of the fleet.
func (p *Pool) Claim(taken Blocks, processes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spare = max(Count/(spareShare*processes), 2*blockSize)
	free := p.free()
	// A random order makes it rare that two processes claim the same block. Blocks that are in use come first,
	// because the process must hold them anyway.
	order := rand.Perm(blockCount)
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(min(p.numbersInUse(b), 1), min(p.numbersInUse(a), 1)) })
	if free > 2*p.spare {
		order = slices.DeleteFunc(order, func(block int) bool { return !p.open.has(block) })
		for _, block := range order[len(order)-(free-p.spare)/blockSize:] {
			p.open.remove(block)
		}
		return
	}
	order = slices.DeleteFunc(order, func(block int) bool { return p.open.has(block) || taken.has(block) })
	for _, block := range order[:(len(order)+1)/2] { // leave some for the other processes
		if free >= p.spare {
			break
		}
		p.claimed.add(block)
		free += blockSize - p.numbersInUse(block)
	}
}

// Confirm leases the claimed blocks, except for those that another process has.
func (p *Pool) Confirm(taken Blocks) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for block := range p.claimed.all() {
		if !taken.has(block) {
			p.open.add(block)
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

// Revoke gives up the blocks that another node holds, and returns how many aliases are lost with them. Two nodes
// hold the same block only if the fleet has taken one of them for dead.
func (p *Pool) Revoke(held Blocks) (lost int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for block := range held.all() {
		p.open.remove(block)
		if p.numbersInUse(block) == 0 {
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
