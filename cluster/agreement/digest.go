// Package agreement finds nodes that would send one database's writes to different servers. Nodes
// exchange digests of their routing. A difference is reported, but blocks no client, because
// nothing shows which node is right. docs/fleet.md describes the rules.
package agreement

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"iter"
	"maps"
	"strings"
	"sync"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/rules"
)

// Digest summarizes the routing settings that must be equal on all nodes. Apart from bucket ids it
// has only hashes, because it is also exchanged without gossip.secret_key.
type Digest struct {
	Settings map[string][]uint64 `json:"settings"` // one hash for each shard of a setting
	// Keyed by the bucket's name in the ledger, which does not change when the bucket is renamed.
	Servers map[string]Server `json:"servers"`
	// SameHosts means that Servers is omitted, because the requesting node has configured the same addresses.
	SameHosts bool `json:"same_hosts,omitempty"`
}

const (
	routesSetting    = "routes"
	listsSetting     = "buckets[].databases"
	idsSetting       = "buckets[].id"
	defaultSetting   = "default_bucket"
	directorySetting = "directory"
	// directoryShards is the number of parts in which the directory is hashed. A single hash would
	// change with every new tenant, so a lasting difference between nodes would always look new. With
	// shards, a new tenant changes only one hash.
	directoryShards = 64
	// Each shard is divided into cells, so that nodes can find the names in which they differ.
	cells = 64 * directoryShards
)

// hosts hashes the configured addresses of all servers.
func (d Digest) hosts() (sum uint64) {
	for name, s := range d.Servers {
		sum += mix(mix(mix(hashFolded(name))+s.Host) + s.AllHosts)
	}
	return sum
}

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

func cellOf(name string) int { return int(mix(hashFolded(name)) % cells) }

// snapshot is a routing table with its hashes. It is immutable.
type snapshot struct {
	Digest
	table       *routing.Table
	ledgerNames map[string]string // the name of each bucket in the ledger, by id; both are case-folded
	directory   [cells]uint64     // the sum of the hashes of each cell's entries

	hostsHash      uint64                 // the result of Digest.hosts
	sameHostsReply func() ([]byte, error) // the digest for a node with the same addresses
}

// newSnapshot hashes t. earlier is the previous snapshot, or nil. If it has the same directory key and bucket names,
// only the changed directory entries are hashed again.
func newSnapshot(t *routing.Table, earlier *snapshot) *snapshot {
	s := &snapshot{table: t, ledgerNames: map[string]string{}}
	buckets := t.Router.Config().EffectiveBuckets()
	for _, b := range buckets {
		s.ledgerNames[configs.FoldName(b.ID)] = configs.FoldName(b.SlotsID)
	}
	switch now := t.Mapping(); {
	case now == nil:
	case earlier != nil && earlier.table.Mapping() != nil && earlier.key() == s.key() && maps.Equal(earlier.ledgerNames, s.ledgerNames):
		was := earlier.table.Mapping()
		s.directory = earlier.directory
		s.hashEntries(was.Unshared(now), func(cell int, h uint64) { s.directory[cell] -= h })
		s.hashEntries(now.Unshared(was), func(cell int, h uint64) { s.directory[cell] += h })
	default:
		s.hashEntries(now.All, func(cell int, h uint64) { s.directory[cell] += h })
	}
	s.Digest = s.digest(buckets)
	s.hostsHash = s.hosts()
	s.sameHostsReply = sync.OnceValues(func() ([]byte, error) { return json.Marshal(Digest{Settings: s.Settings, SameHosts: true}) })
	return s
}

func (s *snapshot) key() configs.DirectoryKey { return s.table.Router.Config().Directory.Key }

func (s *snapshot) hashEntries(entries iter.Seq2[string, string], use func(cell int, h uint64)) {
	key := configs.FoldName(string(s.key()))
	for name, id := range entries {
		use(cellOf(name), mix(hashFolded(key, name, s.ledgerName(id))))
	}
}

func (s *snapshot) ledgerName(id string) string {
	if name, ok := s.ledgerNames[id]; ok { // most ids need no folding
		return name
	}
	return s.ledgerNames[configs.FoldName(id)]
}

// digest hashes the settings that decide which server receives a client's writes. It leaves out
// route options, read-only routes, and buckets that only read-only routes use. Nodes may differ in
// those, for example to read from a replica in their own zone.
func (s *snapshot) digest(buckets []configs.EffectiveBucket) Digest {
	t, c := s.table, s.table.Router.Config()
	written, replica := map[string]bool{}, map[string]bool{}
	target := func(id string) string {
		name := s.ledgerName(id)
		written[name] = true
		return name
	}
	var routes, lists, ids uint64
	for _, r := range c.Routes {
		if routing.RoutesWriters(r) {
			routes = hash(fmt.Sprint(routes), r.Database, r.User, r.ServerName, r.AppName, target(r.Bucket))
		} else {
			replica[s.ledgerName(r.Bucket)] = true
		}
	}
	for name, id := range t.Listed {
		// Skip a listed database if another rule decides where it goes. Asking the router also
		// captures the effect of combine_routes.
		if d := t.Router.Route(configs.Login{Database: name}, nil); d.By == rules.ByDatabaseList {
			lists += mix(hash(name, target(id)))
		}
	}
	shards := make([]uint64, directoryShards)
	for cell, sum := range &s.directory {
		shards[cell%directoryShards] += sum
	}
	if m := t.Mapping(); m != nil {
		for id := range m.Buckets {
			target(id)
		}
	}
	defaultID := c.DefaultBucket
	if len(buckets) == 1 { // with a single bucket, no setting can route to another server
		routes = 0
		lists = 0
		defaultID = buckets[0].ID
	}
	defaultBucket, servers := hash(target(defaultID)), map[string]Server{}
	for _, b := range buckets {
		if name := configs.FoldName(b.SlotsID); written[name] || !replica[name] {
			servers[name] = serverOf(b)
			ids += mix(hash(name))
		}
	}
	return Digest{Servers: servers, Settings: map[string][]uint64{
		routesSetting: {routes}, listsSetting: {lists}, idsSetting: {ids}, defaultSetting: {defaultBucket}, directorySetting: shards,
	}}
}
