// Package agreement finds nodes that would send one database's writes to different servers. Nodes
// exchange digests of their routing. A difference is reported, but blocks no client, because
// nothing shows which node is right. docs/fleet.md describes the rules.
package agreement

import (
	"fmt"
	"hash/fnv"
	"strings"

	"sluice.internal/sluice.git/cmd/node/internal/routing"
	"sluice.internal/sluice.git/configs"
)

// Digest summarizes the routing settings that must be equal on all nodes. Apart from bucket ids it
// has only hashes, because it is also exchanged without gossip.secret_key.
type Digest struct {
	Settings map[string][]uint64 `json:"settings"` // one hash for each shard of a setting
	// Keyed by the bucket's name in the ledger, which does not change when the bucket is renamed.
	Servers map[string]Server `json:"servers"`
}

const (
	directorySetting = "directory"
	// directoryShards is the number of parts in which the directory is hashed. A single hash would
	// change with every new tenant, so a lasting difference between nodes would always look new. With
	// shards, a new tenant changes only one hash.
	directoryShards = 64
)

func hash(parts ...string) uint64 { return hashFolded(configs.FoldName(strings.Join(parts, "\x00"))) }

// hashFolded is like hash, but for parts that are already case-folded. It does not allocate.
func hashFolded(parts ...string) uint64 {
	h := fnv.New64a()
	for i, part := range parts {
		if i > 0 {
			_, _ = h.Write([]byte{0})
		}
		_, _ = h.Write([]byte(part)) // writing to a hash never fails
	}
	return h.Sum64()
}

// mix scrambles a hash, so that hashes can be combined by addition. FNV alone is nearly linear in
// its last byte, so the sum could stay the same when two names swap the buckets sql1 and sql2.
func mix(h uint64) uint64 {
	h = (h ^ h>>32) * 0x9e3779b97f4a7c15
	return h ^ h>>29
}

// digestOf hashes the settings in t that decide which server receives a client's writes. It leaves out
// route options, read-only routes, and buckets that only read-only routes use. Nodes may differ in
// those, for example to read from a replica in their own zone.
func digestOf(t *routing.Table) Digest {
	c := t.Router.Config()
	buckets, names := c.EffectiveBuckets(), map[string]string{}
	for _, b := range buckets {
		names[configs.FoldName(b.ID)] = configs.FoldName(b.SlotsID)
	}
	written, replica := map[string]bool{}, map[string]bool{}
	target := func(id string) string {
		name := names[configs.FoldName(id)]
		written[name] = true
		return name
	}
	var routes, lists, ids uint64
	for _, r := range c.Routes {
		if routing.RoutesWriters(r) {
			routes = hash(fmt.Sprint(routes), r.Database, r.User, r.ServerName, r.AppName, target(r.Bucket))
		} else {
			replica[names[configs.FoldName(r.Bucket)]] = true
		}
	}
	for _, b := range buckets {
		for _, name := range b.Databases {
			// Skip a listed database if another rule decides where it goes. Asking the router also
			// captures the effect of combine_routes.
			if d := t.Router.Route(configs.Login{Database: name}, nil); d.By == configs.ByDatabaseList {
				lists += mix(hash(name, target(b.ID)))
			}
		}
	}
	shards := make([]uint64, directoryShards)
	if t.Directory != nil {
		key := configs.FoldName(string(c.Directory.Key))
		for name, id := range t.Directory.Mapping.All {
			shards[mix(hashFolded(name))%directoryShards] += mix(hashFolded(key, name, target(id)))
		}
	}
	defaultID := c.DefaultBucket
	if len(buckets) == 1 { // with a single bucket, no setting can route to another server
		routes, lists, defaultID = 0, 0, buckets[0].ID
	}
	defaultBucket, servers := hash(target(defaultID)), map[string]Server{}
	for _, b := range buckets {
		if name := configs.FoldName(b.SlotsID); written[name] || !replica[name] {
			servers[name] = serverOf(b)
			ids += mix(hash(name))
		}
	}
	return Digest{Servers: servers, Settings: map[string][]uint64{
		"routes": {routes}, "buckets[].databases": {lists}, "buckets[].id": {ids}, "default_bucket": {defaultBucket}, directorySetting: shards,
	}}
}
