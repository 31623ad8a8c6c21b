package node

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// renameBuckets gives each running bucket the id that it has in now, and returns the current configuration with those
// ids. A reload then sees a changed bucket instead of a removed and an added one. mu must be held.
//
// Removing the bucket would stop its governor, which stores the logins of transaction-pooled clients. Without its
// login, a client can neither get a backend nor pass to another process.
//
// The bucket's metrics and log lines keep the former id, so this suits only a process that an upgrade has replaced.
func (n *Node) renameBuckets(now *configs.Config) *configs.Config {
	renamed, changes := *n.cfg, configs.Compare(n.cfg, now)
	renamed.Buckets = slices.Clone(n.cfg.Buckets)
	for _, was := range changes.Removed {
		added := slices.IndexFunc(changes.Added, func(b configs.EffectiveBucket) bool { return strings.EqualFold(b.SlotsID, was.SlotsID) })
		if added < 0 || n.buckets[was.ID] == nil {
			continue
		}
		id := changes.Added[added].ID
		n.renameBucket(was.ID, id)
		i := slices.IndexFunc(renamed.Buckets, func(b configs.Bucket) bool { return b.ID == was.ID })
		renamed.Buckets[i].ID = id
		renamed.Buckets[i].FormerID = was.SlotsID
	}
	return &renamed
}

func (n *Node) renameBucket(from, to string) {
	rb := *n.buckets[from] // a copy, because sessions read the published bucket
	rb.ID = to
	rb.pool.id.Store(&to)
	delete(n.buckets, from)
	n.buckets[to] = &rb
	n.sortedBuckets = nil
	n.log.Info("bucket renamed", "bucket", to, "former_id", from)
}
