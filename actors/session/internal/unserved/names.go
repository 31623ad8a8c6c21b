package unserved

import (
	"hash/crc32"
	"slices"
	"strings"
)

// maxNames bounds a set of names.
const maxNames = 64

// names is a set of tables and procedures, or of savepoints. It keeps their hashes, so a rare collision refuses an unrelated write.
type names struct {
	hashes []uint32
	all    bool // some names are unknown, or there were too many
}

func (n *names) add(more ...string) {
	for _, name := range more {
		n.addHash(crc32.ChecksumIEEE([]byte(name)))
	}
}

// savepointsNamed returns the savepoints that the names may mean. "" is an unknown name.
func savepointsNamed(given ...string) (n names) {
	const significant = 32 // the server ignores further characters
	for _, name := range given {
		key := []rune(strings.ToLower(name))
		n.add(strings.TrimRight(string(key[:min(len(key), significant)]), " "))
		n.all = n.all || name == ""
	}
	return n
}

func (n *names) isEmpty() bool { return !n.all && len(n.hashes) == 0 }

func (n *names) addHash(h uint32) {
	switch {
	case slices.Contains(n.hashes, h):
	case len(n.hashes) == maxNames:
		n.all = true
	default:
		n.hashes = append(slices.Clip(n.hashes), h) // copies of a Mark share the array
	}
}

func (n *names) merge(o names) {
	n.all = n.all || o.all
	for _, h := range o.hashes {
		n.addHash(h)
	}
}

func (n *names) overlaps(o names) bool {
	return n.all || o.all || slices.ContainsFunc(o.hashes, func(h uint32) bool { return slices.Contains(n.hashes, h) })
}
