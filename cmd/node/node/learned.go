package node

import (
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/configs"
)

// learned is what a node has learned from the clients of a bucket. It outlasts reloads, including one that
// renames the bucket.
type learned struct {
	habits  session.Habits
	idle    reclaim.Clients
	server  session.ServerFacts
	aliases *spidalias.Bucket // the numbers that its clients have fetched as @@SPID
}

// learnedFor returns what is known about a bucket that is being added. A bucket that it replaces must not have
// been removed yet. It is called before Start or with mu held.
func (n *Node) learnedFor(cfg *configs.Config, b configs.EffectiveBucket) *learned {
	for id, former := range n.buckets {
		if !strings.EqualFold(former.FormerID, b.SlotsID) {
			continue
		}
		if _, stays := cfg.Bucket(id); stays {
			continue
		}
		if !strings.EqualFold(former.Server, b.Addr()) {
			former.pool.learned.server.Forget()
		}
		return former.pool.learned
	}
	return &learned{habits: session.Habits{Names: &n.habits.Table}, aliases: n.aliases.Pool.NewBucket()}
}
