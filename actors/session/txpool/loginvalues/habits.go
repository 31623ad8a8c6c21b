package loginvalues

import (
	"sync"
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"
)

// maxGroups limits the groups in a Habits. The least recently changed entry is evicted.
const maxGroups = 4096

// Habits records which values each group of clients has used, as a bit set. The zero value is ready
// for concurrent use.
type Habits[K comparable, Set ~uint8 | ~uint16 | ~uint32 | ~uint64] struct {
	addMu  sync.Mutex
	groups atomic.Pointer[lru.Cache[K, Set]] // nil until the first group is added
}

// Of returns the values that a group has used.
func (h *Habits[K, Set]) Of(group K) (used Set) {
	if groups := h.groups.Load(); groups != nil {
		used, _ = groups.Peek(group)
	}
	return used
}

// Add records that a group uses the given values, and returns those that were known before.
func (h *Habits[K, Set]) Add(group K, used Set) (known Set) {
	if known = h.Of(group); used&^known == 0 {
		return known
	}
	h.addMu.Lock()
	defer h.addMu.Unlock()
	if h.groups.Load() == nil {
		groups, _ := lru.New[K, Set](maxGroups) // fails only for a size below 1
		h.groups.Store(groups)
	}
	known = h.Of(group)
	h.groups.Load().Add(group, known|used)
	return known
}
