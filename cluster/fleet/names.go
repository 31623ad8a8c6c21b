package fleet

import (
	"slices"
	"strings"
	"sync"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

// slotNames translates between a bucket's id and its name in the ledger. The two differ after a
// rename, because the ledger keeps the old name. A running bucket's ledger name never changes, since
// its governor and connections are counted under that name.
type slotNames struct {
	mu     sync.RWMutex
	byID   map[string]string
	byName map[string]string
}

func (n *slotNames) ledgerName(b configs.EffectiveBucket) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	id := strings.ToLower(b.ID)
	name, known := n.byID[id]
	if !known {
		if n.byID == nil {
			n.byID, n.byName = map[string]string{}, map[string]string{}
		}
		name = b.SlotsID
		n.byID[id], n.byName[name] = name, b.ID
	}
	return name
}

// retainOnly removes the names of buckets that are not in the given list.
func (n *slotNames) retainOnly(all []configs.EffectiveBucket) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, name := range n.byID {
		if slices.ContainsFunc(all, func(b configs.EffectiveBucket) bool { return strings.EqualFold(b.ID, id) }) {
			continue
		}
		delete(n.byID, id)
		if strings.EqualFold(n.byName[name], id) {
			delete(n.byName, name)
		}
	}
}

// id returns this node's id for a bucket, given the name that it has in the ledger.
func (n *slotNames) id(name string) string {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if id, known := n.byName[name]; known {
		return id
	}
	return name
}

// configured reports whether this node has the bucket with this name in the ledger.
func (n *slotNames) configured(name string) bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	_, known := n.byName[name]
	return known
}

// withLocalIDs returns v with the ledger's bucket names replaced by this node's bucket ids.
func (n *slotNames) withLocalIDs(v limits.View) limits.View {
	v.Buckets = slices.Clone(v.Buckets)
	for i, b := range v.Buckets {
		v.Buckets[i].Bucket = n.id(b.Bucket)
	}
	return v
}
