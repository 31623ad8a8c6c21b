package atomicity

import (
	"maps"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/testing/queryfault"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	otherDatabase       = "other"
	failedQuery         = "a failed query of the node"
	scriptPasses        = 10 // the limit of the search for a query that has not failed
	queriesPerScriptRun = 3  // so that the queries which follow a failure fail too
)

// chooseQueryFault returns a fault for a quarter of the transfers.
func (p *program) chooseQueryFault() queryfault.Fault {
	if p.faults.IntN(4) > 0 {
		return queryfault.Fault{}
	}
	return queryfault.Fault{Skip: p.faults.IntN(5), Queries: 1 + p.faults.IntN(3), RollsBack: p.faults.IntN(2) == 0}
}

// failQuery replaces a query of the node if a fault is due. It spares the preparation of a
// program's RPC, because the program would get that error as on a direct connection.
func (r *relay) failQuery(id int, m *tds.Message, v tds.Version) {
	r.mu.Lock()
	defer r.mu.Unlock()
	text := describe(*m, v)
	spared := r.isCurrent(*m) || isNeighbors(text) || m.Type == tds.PacketRPC && strings.HasPrefix(r.current.name, "RPC")
	if spared || !r.injector.Apply(m, v) {
		return
	}
	r.trace.add("    connection %d: a failure replaces %s", id, text)
	r.failedQueries.Add(1)
	if !r.foreign[id] && m.Status&tds.StatusReset == 0 { // otherwise the connection has nothing of the program
		r.failures = append(r.failures, queryFailure{text: text, rolledBack: strings.Contains(describe(*m, v), "ROLLBACK")})
	}
}

// failEachQuery runs the scripts of package queryfault until every kind of query has failed, with and without a rollback.
// Random programs would never make the node send some of those kinds.
func failEachQuery(t *testing.T, binary string) {
	var seen queryfault.Coverage
	if *external { // its login reads all definitions, so the node never sends this query
		for _, rollsBack := range []bool{false, true} {
			seen.Add(queryfault.Fault{RollsBack: rollsBack}, []roundtrip.Kind{roundtrip.HiddenDefaults})
		}
	}
	for pass := 0; pass < scriptPasses && len(seen.Missing()) > 0 && !t.Failed(); pass++ {
		var running sync.WaitGroup
		turns := make(chan struct{}, sites)
		for _, script := range queryfault.Scripts() {
			for _, f := range script.Faults(queriesPerScriptRun) {
				turns <- struct{}{}
				running.Go(func() {
					defer func() { <-turns }()
					if pass == 0 && *seeds > defaultSeeds || !seen.Has(f) {
						t.Run(script.Name+"/"+f.String(), func(t *testing.T) { runScript(t, binary, script, f, &seen) })
					}
				})
			}
		}
		running.Wait()
	}
	if missing := seen.Missing(); len(missing) > 0 {
		t.Errorf("these queries never failed: %q", missing)
	}
}

func runScript(t *testing.T, binary string, script queryfault.Script, f queryfault.Fault, seen *queryfault.Coverage) {
	s := startSite(t, binary, settings{ignoresErrors: true, script: &script}, nil)
	connect := func(address, database string) func(tds.Version) *tdstest.Client {
		return func(v tds.Version) *tdstest.Client {
			login := s.server
			login.database = database
			c, err := login.connect(address, v)
			must(t, err)
			return c
		}
	}
	node := s.node.Addr(s.node.Ports.TDS)
	site := &queryfault.Site{
		Node: connect(node, s.server.database), OtherTenant: connect(node, otherDatabase), Server: connect(s.server.address, s.server.database),
		Injector: &s.relay.injector, Move: s.moveDatabase,
	}
	if err := script.Run(site, f); err != nil {
		t.Errorf("%v\n%s", err, s.trace.take())
	}
	_, failed := site.Injector.Queries()
	seen.Add(f, failed)
}

// configureForScript changes the settings of a node that has not started.
func (s *site) configureForScript(bucket rig.Settings) {
	bucket["max_connections"] = 1
	s.node.Settings.Add(rig.Settings{"proxy.queue_timeout": "3m", "confirm_redirects": false, "pool.share_databases": s.script.SharesDatabases})
	if s.script.SharesDatabases {
		bucket["databases"] = []string{otherDatabase}
	}
	if s.script.SessionPooling {
		s.node.Settings["proxy.pooling"] = "session"
	}
}

// moveDatabase routes the database to a second bucket.
func (s *site) moveDatabase() {
	former, next := s.node.Buckets[0], maps.Clone(s.node.Buckets[0])
	next.Add(rig.Settings{"id": "next", "port": startRelay(s.t, s.server.address, &s.trace).port()})
	former["database"] = otherDatabase
	s.node.Buckets = append(s.node.Buckets, next)
	s.reload("a second bucket", former)
}
