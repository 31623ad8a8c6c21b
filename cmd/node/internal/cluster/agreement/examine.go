package agreement

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

// DetailTopic is the topic of the calls that return a Digest of what concerns certain buckets. It has
// no servers, and a hash for each cell of the directory.
const DetailTopic = "routing.detail.v1"

const (
	// A tenant that signs up while nodes reread may share a cell with an earlier one. That rarely
	// happens twice.
	maxRereads     = 2
	examineTimeout = 15 * time.Second
	// Timeout is the longest duration of Differences.
	Timeout = 2*replyTimeout + examineTimeout
)

type detailRequest struct {
	Buckets []string `json:"buckets"` // case-folded names in the ledger; none: all
	Reread  bool     `json:"reread"`  // read the directory first
}

// Differences compares the nodes now, and returns what could split the writes of the given buckets, or
// of any bucket if there are none. A difference in the directory counts only if it remains after all
// nodes have read their source again. Nodes that do not respond are omitted.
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

// examine reduces the differences in settings to those that Differences returns. If one of the nodes
// gives no details, as before release 0.9.0, the remaining differences all count.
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

// fetchDetails returns the details of all nodes that have a digest, or nil if one of them gives none.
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
		case r.Err != nil || json.Unmarshal(r.Reply, &d) != nil:
			return nil
		case d.Settings == nil: // the process has called Withdraw since it sent its digest
			want--
		case len(d.Settings[directorySetting]) != cells:
			return nil
		default:
			members = append(members, member{r.Node, r.Process, d})
		}
		if len(members) == want {
			break // do not wait for nodes that have not responded before
		}
	}
	return members
}

// ServeDetail handles calls to DetailTopic.
func (m *Monitor) ServeDetail(_ context.Context, _ string, payload []byte) ([]byte, error) {
	var r detailRequest
	if err := json.Unmarshal(payload, &r); err != nil {
		return nil, err
	}
	if r.Reread {
		m.Reread()
	}
	if m.withdrawn.Load() {
		return json.Marshal(Digest{})
	}
	s := m.current()
	m.detail.Lock()
	defer m.detail.Unlock()
	if d := &m.detail; d.of != s || !slices.Equal(d.buckets, r.Buckets) {
		d.of = s
		d.buckets = r.Buckets
		d.digest = s.concerning(r.Buckets)
	}
	return json.Marshal(m.detail.digest)
}

// concerning hashes the settings that send writes to the named buckets, or keep writes from them.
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
	// A bucket that gets the logins with unknown names is concerned with every name.
	all := len(names) == 0 || slices.ContainsFunc(s.table.Router.Fallbacks(""), inScope)
	for name, id := range s.table.Listed {
		if len(s.ledgerNames) > 1 && (all || inScope(id)) && s.table.Resolve(configs.Login{Database: name}).By == configs.ByDatabaseList {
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
