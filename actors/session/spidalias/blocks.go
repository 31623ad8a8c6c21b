// Package spidalias hands out the numbers that clients in transaction pooling see in place of @@SPID.
//
// An alias is constant for its client, and unique in its bucket across the fleet. The numbers are divided into
// blocks. A process hands out only numbers of blocks that it has leased, and uses the same blocks for all
// buckets. The package does no I/O: package spidblocks of the node exchanges the Holdings of the processes.
package spidalias

import (
	"encoding/binary"
	"iter"
	"math"
)

const (
	// First and Last limit the aliases. A session ID is a smallint, and servers assign the lowest free one.
	First, Last = 5_000, math.MaxInt16
	// FirstHigh is the first alias with five digits.
	FirstHigh = 10_000
	// Count is the number of aliases in a bucket.
	Count = Last - First + 1

	blockSize = 16
	// lowBlocks is the number of blocks below FirstHigh. It fills whole bytes of a bitmap, so the first few are unused.
	lowBlocks = 320
	// base is the number with the index 0.
	base       = FirstHigh - lowBlocks*blockSize
	indexCount = Last - base + 1
	blockCount = indexCount / blockSize
	firstBlock = (First - base) / blockSize
)

// A band is a range of blocks with its own spare numbers. The low band is used first, because programs keep a session
// ID in fields of four digits.
type band int

const (
	low band = iota
	high
	bandCount
)

// blocks returns the band's first block, and the one after its last.
func (b band) blocks() (from, to int) {
	if b == low {
		return firstBlock, lowBlocks
	}
	return lowBlocks, blockCount
}

// Blocks is a set of blocks.
type Blocks [(blockCount + 7) / 8]byte

func (b *Blocks) has(i int) bool { return b[i/8]&(1<<(i%8)) != 0 }
func (b *Blocks) add(i int)      { b[i/8] |= 1 << (i % 8) }
func (b *Blocks) remove(i int)   { b[i/8] &^= 1 << (i % 8) }

func (b *Blocks) all() iter.Seq[int] { return b.between(firstBlock, blockCount) }

func (b *Blocks) between(from, to int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := from; i < to; i++ {
			if b.has(i) && !yield(i) {
				return
			}
		}
	}
}

// Union returns the blocks that are in b or in other.
func (b Blocks) Union(other Blocks) Blocks {
	for i := range b {
		b[i] |= other[i]
	}
	return b
}

// Numbers is a set of aliases.
type Numbers [indexCount / 8]byte

func (n *Numbers) add(i int) { n[i/8] |= 1 << (i % 8) }

// in returns one bit for each number of a block.
func (n *Numbers) in(block int) uint16 { return binary.LittleEndian.Uint16(n[2*block:]) }

func (n *Numbers) set(block int, bits uint16) { binary.LittleEndian.PutUint16(n[2*block:], bits) }

// AddAll adds the numbers of other.
func (n *Numbers) AddAll(other *Numbers) {
	for i := range n {
		n[i] |= other[i]
	}
}
