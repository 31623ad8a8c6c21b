package directory

import (
	"hash/maphash"
	"sync"
)

// generationSize is the maximum number of names in each of Unlisted's two generations.
const generationSize = 1 << 18

// Unlisted remembers names that are not in the directory, but that clients have used in a
// successful login. An example is the database master on default_bucket. Such a name is known not
// to be a new tenant. The least recently used names are forgotten. The zero value is ready for
// concurrent use.
type Unlisted struct {
	mu            sync.Mutex
	recent, older map[uint64]struct{}
}

// Add records a successful login.
func (u *Unlisted) Add(name string) {
	key := maphash.String(seed, keyOf(name))
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.recent == nil || len(u.recent) == generationSize {
		u.older, u.recent = u.recent, map[uint64]struct{}{}
	}
	u.recent[key] = struct{}{}
}

// Has reports whether the name was added.
func (u *Unlisted) Has(name string) bool {
	key := maphash.String(seed, keyOf(name))
	u.mu.Lock()
	defer u.mu.Unlock()
	_, recent := u.recent[key]
	_, older := u.older[key]
	return recent || older
}
