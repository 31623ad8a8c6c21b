package agreement

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/internal/routing"
	"sluice.internal/sluice.git/cmd/node/internal/routing/directory"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

// Topic is the topic of the calls between nodes that return a Digest. It includes the version of
// the JSON format.
const Topic = "routing.digest.v1"

const (
	pollInterval = 2 * time.Second
	replyTimeout = 5 * time.Second // shorter than the timeout of FLEET RESUME
	// Grace is how long a difference between nodes must last before it is reported. For the tenant
	// directory, two refresh intervals are added, because nodes read the directory at different times.
	Grace = 10 * time.Second
)

// Monitor compares a node's routing with that of the others. Set its exported fields before use.
type Monitor struct {
	Table   func() *routing.Table
	CallAll func(ctx context.Context, topic string, payload []byte) []fleet.Result
	Log     *slog.Logger
	Servers Servers

	mu      sync.Mutex // guards the cached digest and its sources
	digest  Digest
	router  *configs.Router
	mapping *directory.Mapping

	// The next two fields are used only by Poll.
	known     map[limits.Process]Digest
	firstSeen map[string]time.Time // when each key in Difference.versions was first seen

	persistent atomic.Pointer[[]Difference]
}

func (m *Monitor) ownDigest() Digest {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.Table()
	var mapping *directory.Mapping
	if t.Directory != nil {
		mapping = t.Directory.Mapping
	}
	if t.Router != m.router || mapping != m.mapping {
		m.digest, m.router, m.mapping = digestOf(t), t.Router, mapping
	}
	return Digest{m.digest.Settings, m.Servers.withLoginData(m.digest.Servers)}
}

// ServeDigest handles calls to Topic by returning this node's Digest.
func (m *Monitor) ServeDigest(context.Context, string, []byte) ([]byte, error) {
	return json.Marshal(m.ownDigest())
}

// Differences queries all nodes now. It omits those that do not respond or run an older version.
func (m *Monitor) Differences(ctx context.Context) []Difference {
	all, _ := m.survey(ctx, nil)
	return all
}

// survey fetches every node's digest, and returns the differences and the digests. If a node does not
// respond, its digest is taken from last, the result of the previous survey.
func (m *Monitor) survey(ctx context.Context, last map[limits.Process]Digest) ([]Difference, map[limits.Process]Digest) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	var members []member
	digests := map[limits.Process]Digest{}
	for _, r := range m.CallAll(ctx, Topic, nil) {
		var d Digest
		if r.Err != nil || json.Unmarshal(r.Reply, &d) != nil {
			d = last[r.Process]
		}
		members, digests[r.Process] = append(members, member{r.Node, d}), d
	}
	return compare(m.ownDigest(), members), digests
}

// Run polls until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pollInterval):
			m.Poll(ctx, time.Now())
		}
	}
}

// Poll queries the nodes and updates the result of PersistentDifferences. Calls must not overlap.
func (m *Monitor) Poll(ctx context.Context, now time.Time) {
	all, known := m.survey(ctx, m.known)
	since := map[string]time.Time{}
	lasting := slices.DeleteFunc(all, func(d Difference) bool {
		grace, age := Grace, time.Duration(0)
		if d.Setting == directorySetting {
			grace += 2 * m.Table().Router.Config().Directory.RefreshInterval
		}
		for _, v := range d.versions {
			since[v] = cmp.Or(m.firstSeen[v], now)
			age = max(age, now.Sub(since[v]))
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
	m.known, m.firstSeen = known, since
	m.persistent.Store(&lasting)
}

// PersistentDifferences returns the differences that have outlasted Grace.
func (m *Monitor) PersistentDifferences() []Difference {
	if all := m.persistent.Load(); all != nil {
		return *all
	}
	return nil
}
