package clientcensus

import (
	"hash/maphash"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/directory"
)

const (
	// filterWords gives the filter 1 MiB. After 300,000 databases and as many users, it errs for about 1 name in 200.
	filterWords = 1 << 17
	bitsPerName = 5
)

var filterSeed = maphash.MakeSeed()

// UsedNames is a Bloom filter of the names with which clients have used this process. It lets the census for a new tenant
// skip the list of sessions. A false positive only costs that list. The zero value is ready for concurrent use.
type UsedNames struct{ words [filterWords]atomic.Uint64 }

// Add records every name that the directory could use as a key.
func (u *UsedNames) Add(n resident.Names) {
	for _, name := range [...]string{n.Database, n.User, n.UserAlias, session.ServerHost(n.Server)} {
		word, bits := u.locate(directory.Fold(name))
		word.Or(bits)
	}
}

// mayCover reports whether the scope may select a client.
func (u *UsedNames) mayCover(scope routing.Scope) bool {
	for name := range scope.Names {
		if word, bits := u.locate(name); word.Load()&bits == bits {
			return true
		}
	}
	return scope.All
}

// locate puts all bits of a name in one word, so that one atomic operation sets them.
func (u *UsedNames) locate(folded string) (word *atomic.Uint64, bits uint64) {
	hash := maphash.String(filterSeed, folded)
	for range bitsPerName {
		bits |= 1 << (hash % 64)
		hash /= 64
	}
	return &u.words[hash%filterWords], bits
}
