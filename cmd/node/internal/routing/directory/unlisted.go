package directory

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	// generationSize is the maximum number of names in each of Unlisted's two
	// generations.
	generationSize = 1 << 18
	// commonThreshold is how many new names within commonWindow make unlisted names count as common.
	commonThreshold = 5
	commonWindow    = time.Minute
)

// Unlisted remembers names that are not in the directory, but that clients have used in a
// successful login. An example is the database master on default_bucket. Such a name is known not
// to be a new tenant. The least recently used names are forgotten. The zero value is ready for
// concurrent use.
type Unlisted struct {
	mu            sync.Mutex
	recent, older map[uint64]struct{}
	added         [commonThreshold]time.Time // when the latest new names were added, oldest first
}

// Add records a successful login.
func (u *Unlisted) Add(name string) {
	key := maphash.String(seed, keyOf(name))
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.has(key) {
		u.added[copy(u.added[:], u.added[1:])] = time.Now()
	}
	if u.recent == nil || len(u.recent) == generationSize {
		u.older, u.recent = u.recent, map[uint64]struct{}{}
	}
	u.recent[key] = struct{}{}
}

// Has reports whether the name was added. The second result does not depend on the name: it is true
// if at least commonThreshold new names were added within the last commonWindow.
func (u *Unlisted) Has(name string) (found, common bool) {
	key := maphash.String(seed, keyOf(name))
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.has(key), time.Since(u.added[0]) < commonWindow
}

func (u *Unlisted) has(key uint64) bool {
	_, recent := u.recent[key]
	_, older := u.older[key]
	return recent || older
}
