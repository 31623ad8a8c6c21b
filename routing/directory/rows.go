package directory

import (
	"hash/maphash"
	"math/bits"
	"strings"
)

var seed = maphash.MakeSeed()

// rows is a set of case-folded names with their buckets, in the order of the source. Its arrays
// contain no pointers, so the garbage collector does not scan them.
type rows struct {
	names    strings.Builder // all names, concatenated
	list     []row
	index    []indexEntry // hash table with linear probing
	suspects []int        // positions of the names that cause a warning
}

type row struct {
	text   textHash
	end    uint32 // end of the name in rows.names
	bucket int32  // index into Mapping.buckets
}

// indexEntry is an element of rows.index. Its low bits are a position in rows.list plus 1, or 0 if it is empty. The
// high bits are a part of the name's hash, so that a search rarely has to read another name.
type indexEntry uint32

const (
	positionMask indexEntry = 1<<20 - 1
	_                       = positionMask - maxEntries // does not compile unless all positions fit
)

// textHash identifies the text from which a row was parsed. The seed is random, so two texts have the
// same hash with a probability of 2^-63. The value 0 stands for an unknown text, and matches none.
type textHash uint64

func hashLine(line []byte) textHash { return textHash(maphash.Bytes(seed, line) | 1) }

func hashCells(name, bucket string) textHash {
	return textHash(maphash.Comparable(seed, [2]string{name, bucket}) | 1)
}

func (r *rows) name(i int) string {
	var start uint32
	if i > 0 {
		start = r.list[i-1].end
	}
	return r.names.String()[start:r.list[i].end]
}

func (s indexEntry) position() int { return int(s&positionMask) - 1 }

// probe returns the entry that has the name, or else the empty one where it belongs. tag is the high bits of an
// entry for the name.
func (r *rows) probe(name string) (s *indexEntry, tag indexEntry) {
	hash := maphash.String(seed, name)
	tag = indexEntry(hash>>32) &^ positionMask
	for at := hash; ; at++ {
		s = &r.index[at&uint64(len(r.index)-1)]
		if *s == 0 || *s&^positionMask == tag && r.name(s.position()) == name {
			return s, tag
		}
	}
}

func (r *rows) addToIndex(name string, position int) {
	s, tag := r.probe(name)
	*s = tag | indexEntry(position+1)
}

// find returns the position of a name, or -1.
func (r *rows) find(name string) int {
	if len(r.list) == 0 {
		return -1
	}
	s, _ := r.probe(name)
	return s.position()
}

// reserve enlarges the index, so that it is at most two thirds full with count names.
func (r *rows) reserve(count int) {
	if need := count + count/2 + 1; need > len(r.index) {
		r.index = make([]indexEntry, 1<<bits.Len(uint(need)))
		for i := range r.list {
			r.addToIndex(r.name(i), i)
		}
	}
}

// add appends a name that r does not have.
func (r *rows) add(name string, bucket int32, text textHash) {
	r.reserve(len(r.list) + 1)
	if isSuspect(name) {
		r.suspects = append(r.suspects, len(r.list))
	}
	r.addToIndex(name, len(r.list))
	r.names.WriteString(name)
	r.list = append(r.list, row{text, uint32(r.names.Len()), bucket})
}

// bitset is a set of positions in rows.
type bitset []uint64

func newBitset(size int) bitset { return make(bitset, (size+63)/64) }

func fullBitset(size int) bitset {
	s := newBitset(size)
	for i := range size {
		s.add(i)
	}
	return s
}

func (s bitset) add(i int)      { s[uint(i)/64] |= 1 << (uint(i) % 64) }
func (s bitset) has(i int) bool { return s[uint(i)/64]&(1<<(uint(i)%64)) != 0 }

// without yields the positions that are in s but not in other, which is nil or has the same size.
func (s bitset) without(other bitset, yield func(int) bool) bool {
	for i, word := range s {
		if other != nil {
			word &^= other[i]
		}
		for ; word != 0; word &= word - 1 {
			if !yield(i*64 + bits.TrailingZeros64(word)) {
				return false
			}
		}
	}
	return true
}
