package node

import (
	"slices"
	"strings"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/cluster/codeevents"
	"sluice.internal/sluice.git/configs"
)

// codeChecks decides how often and where a bucket's stored code gets routine checks. The
// storedcode.Library calls it with the library's lock held, so nothing here takes Node.mu.
type codeChecks struct {
	node     *Node
	bucketID func() string
	gauges   *bucket.Gauges

	perSecond  atomic.Int64 // checks per second for the whole fleet
	byDatabase atomic.Bool  // a database's name alone decides whether logins go to the bucket
}

func (k *codeChecks) configure(c *configs.Config) {
	k.perSecond.Store(int64(c.Pool.CodeChecksPerSecond))
	byOthers := slices.ContainsFunc(c.Routes, func(r configs.Route) bool {
		return strings.EqualFold(r.Bucket, k.bucketID()) && (r.User != "" || r.ServerName != "" || r.AppName != "" || r.ReadOnly != nil)
	})
	k.byDatabase.Store(!byOthers && c.Directory.Key != configs.DirectoryByUser && c.Directory.Key != configs.DirectoryByServerName)
}

// budget returns this node's share of the checks per second.
func (k *codeChecks) budget() float64 {
	return float64(k.perSecond.Load()) / float64(max(k.node.fleet.Members(), 1))
}

// paused reports whether routine checks must skip a database.
func (k *codeChecks) paused(database string) bool {
	r := k.node.sessions.Routing.Load()
	if r == nil || k.node.life.Phase().Drains() || k.gauges.Paused.Load() != 0 {
		return true
	}
	b := r.Buckets[k.bucketID()]
	return b == nil || b.Disabled.Load() || k.node.sessions.Held(database) || k.byDatabase.Load() && r.Left(database, b)
}

// applyCodeChange handles a change of stored code that another process has reported.
func (n *Node) applyCodeChange(bucketID string, change storedcode.Change) {
	for _, rb := range n.bucketList() {
		if bucketID == codeevents.Any || bucketID == rb.ID {
			rb.pool.code.Apply(change)
		}
	}
}
