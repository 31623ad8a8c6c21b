package directory

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"sluice.internal/sluice.git/configs"
)

const (
	// generationSize is the maximum number of names in each of Unlisted's two generations.
	generationSize = 1 << 18
	maxUnlisted    = 2 * generationSize

	// The stored form is this header, and then the sorted hashes of the names in 8 bytes each.
	unlistedHeader = "sluice unlisted 1\n"
	// MaxUnlistedSize is the largest size of the stored form.
	MaxUnlistedSize = len(unlistedHeader) + 8*maxUnlisted
)

// Unlisted remembers names that are not in the directory, but that clients have used in a
// successful login. An example is the database master on default_bucket. Such a name is known not
// to be a new tenant. The least recently used names are forgotten. The zero value is ready for
// concurrent use.
type Unlisted struct {
	mu            sync.Mutex
	recent, older map[uint64]struct{}
	stored        []uint64 // sorted; includes the names of earlier runs and other nodes; replaced, never modified
}

// hashName is equal in all processes.
func hashName(key configs.DirectoryKey, name string) uint64 {
	sum := sha256.Sum256([]byte(string(key) + "\t" + Fold(name)))
	return binary.BigEndian.Uint64(sum[:])
}

// Add records a successful login.
func (u *Unlisted) Add(key configs.DirectoryKey, name string) {
	hash := hashName(key, name)
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.recent == nil || len(u.recent) == generationSize {
		u.older, u.recent = u.recent, map[uint64]struct{}{}
	}
	u.recent[hash] = struct{}{}
}

// Has reports whether the name was added in this process, and whether Merge has found it in a stored form.
func (u *Unlisted) Has(key configs.DirectoryKey, name string) (added, stored bool) {
	hash := hashName(key, name)
	u.mu.Lock()
	defer u.mu.Unlock()
	_, recent := u.recent[hash]
	_, older := u.older[hash]
	_, stored = slices.BinarySearch(u.stored, hash)
	return recent || older, stored
}

// Merge learns the names in a stored form, which counts as empty if it is damaged. It returns the form that should replace
// it, or nil if no name is missing from it. Calls of Merge must not overlap.
func (u *Unlisted) Merge(data []byte) (replacement []byte) {
	u.mu.Lock()
	own := slices.AppendSeq(slices.Collect(maps.Keys(u.recent)), maps.Keys(u.older))
	known := u.stored
	u.mu.Unlock()
	theirs := decodeHashes(data)
	all := sortedSet(own, known, theirs)
	if len(all) > maxUnlisted { // keep the names that are in use here
		own = sortedSet(own)
		others := slices.DeleteFunc(all, func(hash uint64) bool {
			_, isOwn := slices.BinarySearch(own, hash)
			return isOwn
		})
		all = sortedSet(own, others[:maxUnlisted-len(own)])
	}
	u.mu.Lock()
	u.stored = all
	u.mu.Unlock()
	if slices.Equal(all, theirs) {
		return nil
	}
	replacement = []byte(unlistedHeader)
	for _, hash := range all {
		replacement = binary.BigEndian.AppendUint64(replacement, hash)
	}
	return replacement
}

// Len returns the number of names after the last Merge.
func (u *Unlisted) Len() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.stored)
}

func decodeHashes(data []byte) (hashes []uint64) {
	rest, ok := bytes.CutPrefix(data, []byte(unlistedHeader))
	if !ok || len(rest)%8 != 0 || len(data) > MaxUnlistedSize {
		return nil
	}
	for hash := range slices.Chunk(rest, 8) {
		hashes = append(hashes, binary.BigEndian.Uint64(hash))
	}
	return hashes
}

func sortedSet(lists ...[]uint64) []uint64 {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}
