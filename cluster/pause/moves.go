package pause

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
)

// maxMoves is the number of tenants whose moves can be recorded.
const maxMoves = 1_000_000

// move records where a tenant (a database or user) lives, as of its last RESUME. A node that routes
// the tenant elsewhere quarantines it. The bucket is empty if the tenant has not moved, or an operator
// has cleared the record; nothing is quarantined then.
type move struct {
	session.Pause
	session.Home
	Version int64     `json:"version"` // the serial number of the RESUME that recorded the move
	By      string    `json:"by"`
	At      time.Time `json:"at"`
	// Inherited marks a move that a RESUME of release 0.3 has stored. That release stored the
	// bucket even if nothing had moved, and did not enforce it, so the bucket may be out of date.
	Inherited bool `json:"inherited,omitempty"`
}

// unsettled reports whether a move from release 0.3 (see Inherited) has been neither confirmed nor cleared.
func (m move) unsettled() bool { return m.Inherited && m.Bucket != "" }

// compareMoves orders two records of one tenant; the greater one wins a merge. The version decides
// first. A cleared record has the same version as the move that it clears, and wins only that tie. So
// it cannot override a later move, or end a later pause.
func compareMoves(a, b move) int {
	return cmp.Or(cmp.Compare(a.Version, b.Version), compareBools(!a.Inherited, !b.Inherited), compareBools(a.Bucket == "", b.Bucket == ""),
		strings.Compare(a.Bucket, b.Bucket), strings.Compare(a.Server, b.Server), strings.Compare(a.Name, b.Name), strings.Compare(a.By, b.By),
		strings.Compare(a.Left, b.Left)) // a copy that has the field Left wins
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (m move) hash() uint64 {
	h := fnv.New64a()
	_, _ = fmt.Fprintln(h, m.Version, m.Inherited, m.Kind, m.Name, m.Bucket, m.Server, m.By+m.Left) // writing to a hash never fails
	return h.Sum64()
}

// moves holds the latest record of each tenant. It is never changed in place, and the zero value is
// empty. Two values can be merged in any order and any number of times.
type moves struct {
	root *tree
	totals
	encoded func() []byte
}

func movesOf(root *tree) moves {
	if root == nil {
		return moves{}
	}
	s := moves{root: root, totals: root.totals}
	s.encoded = sync.OnceValue(s.compress)
	return s
}

// find returns a tenant's record, or the zero move.
func (s moves) find(tenant session.Pause) (m move, found bool) {
	if it := s.root.find(tenant.Key()); it != nil {
		return it.move, true
	}
	return m, false
}

// home implements session.Homes.
func (s moves) home(tenant session.Pause) (session.Home, bool) {
	m, _ := s.find(tenant)
	return m.Home, m.Bucket != ""
}

// merge returns the newer record of each tenant. If that is one of its operands, its encoding is reused.
func (s moves) merge(other moves) moves {
	switch root := s.root.merge(other.root); {
	case root == nil, root.digest == s.digest:
		return s
	case root.digest == other.digest:
		return other
	default:
		return movesOf(root)
	}
}

// with returns s merged with the given moves.
func (s moves) with(news ...move) moves {
	var items []*item
	for _, m := range news {
		if old, found := s.find(m.Pause); !found || compareMoves(old, m) < 0 {
			items = append(items, newItem(m))
		}
	}
	return s.merge(movesOf(newTree(items)))
}

// newerThan returns the records that a merge would add to other.
func (s moves) newerThan(other moves) moves { return movesOf(s.root.newerThan(other.root)) }

// all returns the records in no particular order.
func (s moves) all() []*item { return s.root.appendTo(make([]*item, 0, s.count)) }

// sorted returns the records, oldest first.
func (s moves) sorted() []*item {
	all := s.all()
	slices.SortFunc(all, compareAges)
	return all
}

// outlineEntry is the size of a leaf in an outline: its index and its digest, both big-endian.
const outlineEntry = 2 + 8

// outline describes the leaves that are not empty, so that another node can tell which ones differ.
func (s moves) outline() (b []byte) {
	for i := range leafCount {
		if leaf := s.root.leaf(i); leaf != nil {
			b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint16(b, uint16(i)), leaf.digest)
		}
	}
	return b
}

// page returns about limit records of the leaves that differ from an outline, starting at the leaf from.
// next is where to continue, or 0 if no such leaf is left.
func (s moves) page(outline []byte, from, limit int) (page moves, next int) {
	theirs := make(map[int]uint64, len(outline)/outlineEntry)
	for ; len(outline) >= outlineEntry; outline = outline[outlineEntry:] {
		theirs[int(binary.BigEndian.Uint16(outline))] = binary.BigEndian.Uint64(outline[2:])
	}
	var items []*item
	for i := max(from, 0); i < leafCount && next == 0; i++ {
		switch leaf := s.root.leaf(i); {
		case leaf == nil, leaf.digest == theirs[i]:
		case len(items) >= limit:
			next = i
		default:
			items = append(items, leaf.items...)
		}
	}
	return movesOf(newSubtree(items, 0)), next
}
