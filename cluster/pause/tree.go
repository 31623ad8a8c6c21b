package pause

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"sluice.internal/sluice.git/actors/session"
)

// This file has an immutable hash tree of moves. A changed tree shares all other nodes with the original,
// and operations on two trees skip subtrees with equal digests. So their cost depends on the difference.

const (
	// These constants and leafOf must not change, because nodes exchange digests by leaf.
	levelBits, levels = 4, 3
	fanout, leafCount = 1 << levelBits, 1 << (levelBits * levels)

	// maxLeaf is the size above which a leaf drops its oldest records without a bucket. It is twice
	// a leaf's share of maxMoves.
	maxLeaf = 512
)

// leafOf returns the index of a tenant's leaf, derived from the FNV-1a hash of its name.
func leafOf(key session.Pause) int {
	h := uint32(2166136261)
	for i := range len(key.Name) {
		h = (h ^ uint32(key.Name[i])) * 16777619
	}
	return int((h ^ h>>16) % leafCount)
}

// childOf returns which child of a node at the given level leads to a leaf. The root has level 0.
func childOf(leaf, level int) int { return leaf >> (levelBits * (levels - 1 - level)) % fanout }

// item is a move in a tree.
type item struct {
	key    session.Pause
	digest uint64
	leaf   int
	move
}

func newItem(m move) *item {
	key := m.Key()
	return &item{key, m.hash(), leafOf(key), m}
}

func compareKeys(a, b session.Pause) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(string(a.Kind), string(b.Kind)))
}

func compareAges(a, b *item) int {
	if a.Version != b.Version {
		return cmp.Compare(a.Version, b.Version)
	}
	return compareKeys(a.Pause, b.Pause)
}

func search(items []*item, key session.Pause) (int, bool) {
	return slices.BinarySearchFunc(items, key, func(it *item, key session.Pause) int { return compareKeys(it.key, key) })
}

// totals summarizes some records.
type totals struct {
	count     int
	recorded  int    // records with a bucket
	inherited int    // records from release 0.3 that are neither confirmed nor cleared
	digest    uint64 // the sum of the records' hashes
}

// tree is a branch or a leaf. The empty tree is nil.
type tree struct {
	totals
	children []*tree // fanout subtrees; nil in a leaf
	items    []*item // sorted by key
}

// newLeaf returns a leaf that takes ownership of items. Above maxLeaf items, it drops the oldest
// ones that have no bucket.
func newLeaf(items []*item) *tree {
	if extra := len(items) - maxLeaf; extra > 0 {
		cleared := slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return it.Bucket != "" })
		slices.SortFunc(cleared, compareAges)
		if cleared = cleared[:min(extra, len(cleared))]; len(cleared) > 0 {
			last := cleared[len(cleared)-1]
			items = slices.DeleteFunc(items, func(it *item) bool { return it.Bucket == "" && compareAges(it, last) <= 0 })
		}
	}
	if len(items) == 0 {
		return nil
	}
	t := &tree{items: items}
	for _, it := range items {
		t.count, t.digest = t.count+1, t.digest+it.digest
		if it.Bucket != "" {
			t.recorded++
		}
		if it.unsettled() {
			t.inherited++
		}
	}
	return t
}

func newBranch(child func(i int) *tree) *tree {
	t := &tree{children: make([]*tree, fanout)}
	for i := range fanout {
		if c := child(i); c != nil {
			t.children[i] = c
			t.totals = totals{t.count + c.count, t.recorded + c.recorded, t.inherited + c.inherited, t.digest + c.digest}
		}
	}
	if t.count == 0 {
		return nil
	}
	return t
}

// newTree returns a tree with the newest item of each tenant. It takes ownership of items.
func newTree(items []*item) *tree {
	slices.SortFunc(items, func(a, b *item) int {
		if a.leaf != b.leaf {
			return a.leaf - b.leaf
		} else if a.key != b.key {
			return compareKeys(a.key, b.key)
		}
		return compareMoves(b.move, a.move)
	})
	return newSubtree(slices.CompactFunc(items, func(a, b *item) bool { return a.key == b.key }), 0)
}

func newSubtree(sorted []*item, level int) *tree {
	if len(sorted) == 0 || level == levels {
		return newLeaf(slices.Clone(sorted))
	}
	return newBranch(func(i int) *tree {
		n := sort.Search(len(sorted), func(j int) bool { return childOf(sorted[j].leaf, level) > i })
		part := sorted[:n]
		sorted = sorted[n:]
		return newSubtree(part, level+1)
	})
}

// leaf returns the leaf with the given index, or nil if it is empty. t must be a root.
func (t *tree) leaf(index int) *tree {
	for level := 0; t != nil && level < levels; level++ {
		t = t.children[childOf(index, level)]
	}
	return t
}

// find returns the item with the given Pause.Key, or nil. t must be a root.
func (t *tree) find(key session.Pause) *item {
	if t = t.leaf(leafOf(key)); t != nil {
		if i, found := search(t.items, key); found {
			return t.items[i]
		}
	}
	return nil
}

// appendTo appends all items of t.
func (t *tree) appendTo(all []*item) []*item {
	if t == nil {
		return all
	}
	for _, c := range t.children {
		all = c.appendTo(all)
	}
	return append(all, t.items...)
}

// merge returns a tree with the newer item of each tenant.
func (t *tree) merge(other *tree) *tree {
	switch {
	case t == nil:
		return other
	case other == nil, t.digest == other.digest:
		return t
	case t.children != nil:
		return newBranch(func(i int) *tree { return t.children[i].merge(other.children[i]) })
	}
	news := newerItems(other.items, t.items)
	if len(news) == 0 {
		return t
	}
	all, rest := make([]*item, 0, len(t.items)+len(news)), t.items
	for _, it := range news {
		i, found := search(rest, it.key)
		if all, rest = append(append(all, rest[:i]...), it), rest[i:]; found {
			rest = rest[1:]
		}
	}
	return newLeaf(append(all, rest...))
}

// newerThan returns the items of t that a merge would add to other.
func (t *tree) newerThan(other *tree) *tree {
	switch {
	case t == nil, other == nil:
		return t
	case t.digest == other.digest:
		return nil
	case t.children != nil:
		return newBranch(func(i int) *tree { return t.children[i].newerThan(other.children[i]) })
	}
	return newLeaf(newerItems(t.items, other.items))
}

func newerItems(items, than []*item) (news []*item) {
	for _, it := range items {
		if len(than) > 0 && than[0] == it { // trees share most of their items
			than = than[1:]
			continue
		}
		i, found := search(than, it.key)
		if !found || compareMoves(than[i].move, it.move) < 0 {
			news = append(news, it)
		}
		if than = than[i:]; found {
			than = than[1:]
		}
	}
	return news
}
