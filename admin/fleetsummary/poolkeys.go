package fleetsummary

import (
	"fmt"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/plural"
)

// addKeyShortages adds a problem for each bucket whose max_connections is too low for its pool keys.
// Only clients with the same pool key (login, database and so on) share a connection, so each node
// needs at least one connection per active key.
func (s *summary) addKeyShortages(rows []status.Row) {
	keys := map[string]map[string]int64{} // by bucket and node
	for _, r := range rows {
		if id, node, n := r["bucket"], r["node"], r.Int("active_keys"); n > 0 {
			if keys[id] == nil {
				keys[id] = map[string]int64{}
			}
			keys[id][node] = max(keys[id][node], n) // do not sum a node's two processes, which coexist only during an upgrade
		}
	}
	for _, b := range s.Buckets {
		var needed int64
		for _, n := range keys[b.ID] {
			needed += n
		}
		if needed > b.Limit {
			text := fmt.Sprintf("max_connections is %d, but the pool keys on %s need at least %d; connections are being closed and reopened",
				b.Limit, plural.Count(len(keys[b.ID]), "node"), needed)
			s.addProblem("", Problem{Kind: status.KindPoolKeys, Bucket: b.ID, Text: text})
			for node := range keys[b.ID] {
				s.troubled[node] = true
			}
		}
	}
}
