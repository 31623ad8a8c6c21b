package agreement

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/routing/rules"
)

// DetailTopic is the topic of the calls that return a detailed Digest, limited to the routing of the requested
// buckets. That Digest has no Servers, and has a hash for each cell of the directory rather than for each shard.
const DetailTopic = "routing.detail.v1"

const (
	// maxRereads is 2, because a tenant that is added during a reread can make a cell differ again. That rarely
	// happens twice to the same cell.
	maxRereads     = 2
	examineTimeout = 15 * time.Second
	// Timeout is the longest duration of Differences.
	Timeout = 2*replyTimeout + examineTimeout
)

type detailRequest struct {
	Buckets []string `json:"buckets"` // the buckets' case-folded names in the ledger; empty for all buckets
	Reread  bool     `json:"reread"`  // read the directory first
}

// Differences compares the nodes' routing now. It returns the differences that could send writes for the given
// buckets to different servers; no buckets means all. A difference in the directory counts only if it remains after
// all nodes have read their source again. Nodes that do not respond are omitted.
func (m *Monitor) Differences(ctx context.Context, buckets ...string) (all []Difference) {
	found, digests := m.survey(ctx, nil)
	var settings []Difference
	for _, d := range found {
		if d.Bucket == "" {
			settings = append(settings, d)
		} else if len(buckets) == 0 || slices.Contains(buckets, d.Bucket) {
			all = append(all, d)
		}
	}
	if len(settings) > 0 {
		settings = m.examine(ctx, settings, digests, buckets)
	}
	return append(settings, all...)
}

// examine fetches detailed digests, and drops the differences that do not affect the given buckets or that disappear
// when the nodes reread the directory. If a node returns no detailed digest the differences
// that remain at that point are all kept.
func (m *Monitor) examine(ctx context.Context, found []Difference, nodes map[limits.Process]Digest, buckets []string) []Difference {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	var request detailRequest
	own := m.current()
	for _, id := range buckets {
		request.Buckets = append(request.Buckets, own.ledgerName(id))
	}
	rereads := 0
	if slices.ContainsFunc(found, func(d Difference) bool { return d.Setting == directorySetting }) {
		rereads = maxRereads
	}
	var agreed [cells]bool // the cells that have been equal on all nodes in some round
	for round := 0; round <= rereads && len(found) > 0; round++ {
		request.Reread = round > 0
		members := m.fetchDetails(ctx, request, nodes)
		if len(members) == 0 {
			break
		}
		for i := range agreed {
			agreed[i] = agreed[i] || allEqual(members, directorySetting, i)
			if agreed[i] {
				for _, n := range members {
					n.Settings[directorySetting][i] = 0
				}
			}
		}
		found = compare(members[0].Digest, members)
	}
	return found
}

// fetchDetails returns the detailed digest of each process that has a digest in nodes, or nil if
// one of them returns none.
func (m *Monitor) fetchDetails(ctx context.Context, request detailRequest, nodes map[limits.Process]Digest) (members []member) {
	want := 0
	for _, d := range nodes {
		if d.Settings != nil {
			want++
		}
	}
	payload, _ := json.Marshal(request)
	for r := range m.CallEach(ctx, DetailTopic, payload) {
		if nodes[r.Process].Settings == nil {
			continue
		}
		var d Digest
		switch {
		case r.Decode(&d) != nil:
			return nil
		case d.Settings == nil: // the process has called Withdraw since it sent its digest
			want--
		case len(d.Settings[directorySetting]) != cells:
			return nil
		default:
			members = append(members, member{r.Node, r.Process, d})
		}
		if len(members) == want {
			break // do not wait for the nodes that sent no digest earlier
		}
	}
	return members
}

// ServeDetail handles calls to DetailTopic.
func (m *Monitor) ServeDetail(_ context.Context, r detailRequest) (Digest, error) {
	if r.Reread {
		m.Reread()
	}
	if m.withdrawn.Load() {
		return Digest{}, nil
	}
	s := m.current()
	m.detail.Lock()
	defer m.detail.Unlock()
	if d := &m.detail; d.of != s || !slices.Equal(d.buckets, r.Buckets) {
		d.of = s
		d.buckets = r.Buckets
		d.digest = s.concerning(r.Buckets)
	}
	return m.detail.digest, nil
}

// concerning returns the detailed Digest for the named buckets. It hashes only the settings that route writes to
// those buckets, or away from them.
func (s *snapshot) concerning(names []string) Digest {
	scope := map[string]bool{}
	var ids, lists uint64
	for _, name := range names {
		if _, found := s.Servers[name]; found {
			ids += mix(hash(name))
		}
		scope[name] = true
	}
	inScope := func(id string) bool { return scope[s.ledgerName(id)] }
	// If a bucket is the fallback for unknown names, every name affects it.
	all := len(names) == 0 || slices.ContainsFunc(s.table.Router.Fallbacks(""), inScope)
	for name, id := range s.table.Listed {
		if len(s.ledgerNames) > 1 && (all || inScope(id)) && s.table.Resolve(configs.Login{Database: name}).By == rules.ByDatabaseList {
			lists += mix(hash(name, s.ledgerName(id)))
		}
	}
	d := Digest{Settings: map[string][]uint64{
		routesSetting: s.Settings[routesSetting], // a route can take logins from any bucket
		listsSetting:  {lists}, idsSetting: {ids}, defaultSetting: {0}, directorySetting: s.directory[:],
	}}
	if len(names) == 0 {
		d.Settings[idsSetting] = s.Settings[idsSetting]
	}
	if all {
		d.Settings[defaultSetting] = s.Settings[defaultSetting]
	} else if mapping := s.table.Mapping(); mapping != nil {
		sums := make([]uint64, cells)
		s.hashEntries(func(yield func(name, id string) bool) {
			mapping.All(func(name, id string) bool { return !inScope(id) || yield(name, id) })
		}, func(cell int, h uint64) { sums[cell] += h })
		d.Settings[directorySetting] = sums
	}
	return d
}
