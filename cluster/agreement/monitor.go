package agreement

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/routing"
)

// Topic is the topic of the calls between nodes that return a Digest. It includes the version of
// the JSON format.
const Topic = "routing.digest.v1"

const (
	pollInterval = 2 * time.Second
	replyTimeout = 5 * time.Second
	// Grace is how long a difference between nodes must last before it is reported. For the tenant
	// directory, two refresh intervals are added, because nodes read the directory at different times.
	Grace = 10 * time.Second
)

// Monitor compares a node's routing with that of the others. Set its exported fields before use.
type Monitor struct {
	Table    func() *routing.Table
	CallAll  fleet.CallFunc
	CallEach func(ctx context.Context, topic string, payload []byte) iter.Seq[fleet.Result]
	Reread   func() // returns once the directory has been read again
	Log      *slog.Logger
	Servers  Servers

	mu     sync.Mutex
	latest *snapshot

	detail struct { // caches the latest reply of ServeDetail, because in a FLEET command all nodes send the same request
		sync.Mutex
		of      *snapshot
		buckets []string
		digest  Digest
	}

	// The next two fields are used only by Poll.
	known map[limits.Process]Digest
	seen  map[version]period

	persistent atomic.Pointer[[]Difference]
	withdrawn  atomic.Bool
}

// Withdraw takes this process out of all comparisons: its digests are empty from now on. Call it when
// the process routes no more requests.
func (m *Monitor) Withdraw() { m.withdrawn.Store(true) }

// period is when a difference was first and last seen.
type period struct{ first, last time.Time }

func (m *Monitor) current() *snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t, s := m.Table(), m.latest; s == nil || t.Router != s.table.Router || t.Mapping() != s.table.Mapping() {
		m.latest = newSnapshot(t, s)
	}
	return m.latest
}

// ServeDigest handles calls to Topic by returning this node's Digest. The request is empty, or the hash of the
// caller's server addresses.
func (m *Monitor) ServeDigest(_ context.Context, _ string, request []byte) ([]byte, error) {
	if m.withdrawn.Load() {
		return json.Marshal(Digest{})
	}
	own := m.current()
	if len(request) == 8 && binary.BigEndian.Uint64(request) == own.hostsHash {
		return own.sameHostsReply()
	}
	return json.Marshal(Digest{Settings: own.Settings, Servers: m.Servers.withLoginData(own.Servers)})
}

// survey fetches every node's digest, and returns the differences and the digests. If a node does not
// respond, its digest is taken from last, the result of the previous survey.
func (m *Monitor) survey(ctx context.Context, last map[limits.Process]Digest) ([]Difference, map[limits.Process]Digest) {
	own := m.current()
	hosts := own.hostsHash
	// What logins have revealed about the servers matters only if the nodes' addresses differ.
	otherHosts := func(d Digest) bool { return d.Servers != nil && d.hosts() != hosts }
	var request []byte
	if !slices.ContainsFunc(slices.Collect(maps.Values(last)), otherHosts) {
		request = binary.BigEndian.AppendUint64(nil, hosts)
	}
	members := m.fetch(ctx, request, last)
	differ := false
	for i := range members {
		if d := &members[i].Digest; d.SameHosts {
			d.Servers, d.SameHosts = own.Servers, false
		} else {
			differ = differ || otherHosts(*d)
		}
	}
	if differ && request != nil {
		members = m.fetch(ctx, nil, digestsOf(members))
	}
	compared := own.Digest
	if !differ {
		compared.Servers = nil
	}
	return compare(compared, members), digestsOf(members)
}

func (m *Monitor) fetch(ctx context.Context, request []byte, last map[limits.Process]Digest) (members []member) {
	for _, r := range m.CallAll.Within(ctx, replyTimeout, Topic, request) {
		var d Digest
		if r.Decode(&d) != nil {
			d = last[r.Process]
		}
		members = append(members, member{r.Node, r.Process, d})
	}
	return members
}

func digestsOf(members []member) map[limits.Process]Digest {
	digests := map[limits.Process]Digest{}
	for _, m := range members {
		digests[m.process] = m.Digest
	}
	return digests
}

// Run polls until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	for sleep.For(ctx, pollInterval) {
		m.Poll(ctx, time.Now())
	}
}

// Poll queries the nodes and updates the result of PersistentDifferences. Calls must not overlap.
func (m *Monitor) Poll(ctx context.Context, now time.Time) {
	all, known := m.survey(ctx, m.known)
	seen := map[version]period{}
	lasting := slices.DeleteFunc(all, func(d Difference) bool {
		grace, age, differing := Grace, time.Duration(0), map[shard]bool{}
		note := func(v version, p period) { seen[v], age = p, max(age, p.last.Sub(p.first)) }
		for _, v := range d.versions {
			differing[v.shard] = true
			note(v, period{cmp.Or(m.seen[v].first, now), now})
		}
		if d.Setting == directorySetting {
			grace += 2 * m.Table().Router.Config().Directory.RefreshInterval
			for v, p := range m.seen { // keep a difference's age while a new tenant temporarily changes its shard's hash
				if _, current := seen[v]; !current && differing[v.shard] && now.Sub(p.last) < grace {
					note(v, p)
				}
			}
		}
		return age < grace
	})
	switch text := Describe(lasting); text {
	case Describe(m.PersistentDifferences()):
	case "":
		m.Log.Info("routing no longer differs between nodes")
	default:
		m.Log.Warn("routing differs between nodes; writes may reach different servers", "differences", text)
	}
	m.known, m.seen = known, seen
	m.persistent.Store(&lasting)
}

// PersistentDifferences returns the differences that have outlasted Grace.
func (m *Monitor) PersistentDifferences() []Difference {
	if all := m.persistent.Load(); all != nil {
		return *all
	}
	return nil
}
