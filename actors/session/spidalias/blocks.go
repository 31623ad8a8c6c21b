// Package spidalias hands out the numbers that clients in transaction pooling see in place of @@SPID.
//
// An alias is constant for its client, and unique in its bucket across the fleet. The numbers are divided into
// blocks. A process hands out only numbers of blocks that it alone has leased, and uses the same blocks for all
// buckets. The package does no I/O: package spidblocks of the node exchanges the Holdings of the processes.
package spidalias

import (
	"encoding/base64"
	"errors"
	"iter"
	"math"
)

const (
	// First and Last limit the aliases. A session ID is a smallint, and servers assign the lowest free one.
	First, Last = 10_000, math.MaxInt16
	// Count is the number of aliases in a bucket.
	Count = Last - First + 1

	blockSize  = 16
	blockCount = Count / blockSize
)

// Blocks is a set of blocks. Its text form is a bitmap in Base64.
type Blocks [(blockCount + 7) / 8]byte

func (b *Blocks) has(i int) bool { return b[i/8]&(1<<(i%8)) != 0 }
func (b *Blocks) add(i int)      { b[i/8] |= 1 << (i % 8) }
func (b *Blocks) remove(i int)   { b[i/8] &^= 1 << (i % 8) }

func (b *Blocks) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range blockCount {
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

// MarshalText implements encoding.TextMarshaler.
func (b Blocks) MarshalText() ([]byte, error) { return base64.StdEncoding.AppendEncode(nil, b[:]), nil }

var errBitmap = errors.New("malformed bitmap of blocks")

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Blocks) UnmarshalText(text []byte) error {
	bitmap, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil || len(bitmap) != len(b) {
		return errBitmap
	}
	copy(b[:], bitmap)
	return nil
}

// Holdings are the blocks that other processes must not lease.
type Holdings struct {
	Sequence uint64 `json:"sequence"` // grows with every change
	Held     Blocks `json:"held"`     // the process hands out their numbers, or a client still has one
	Claimed  Blocks `json:"claimed"`  // the process is asking the others for them
	// Storers are the applications whose clients have stored an alias, as concatenated marks (storers.go).
	Storers string `json:"storing,omitempty"`
}

// All returns the held and the claimed blocks.
func (h *Holdings) All() Blocks { return h.Held.Union(h.Claimed) }
