package main

import (
	"fmt"
	"strings"
)

const tableHeader = `| Workload | Calls served per second | Errors | p50 (ms) | p90 (ms) | p99 (ms) | Max (ms) | Peak server connections | First server logins | Later server logins per 1,000 requests | Node queries per 1,000 requests | Result |
|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|---|
`

func (r result) tableRow() string {
	ms := func(q float64) float64 { return milliseconds(r.latencies, q) }
	return fmt.Sprintf("| `%s` | %.0f | %d | %.1f | %.1f | %.1f | %.0f | %d | %d | %.1f | %.1f | %s |\n",
		r.workload.name, r.rate(), r.errorCount(), ms(0.5), ms(0.9), ms(0.99), ms(1), r.peak, r.first.logins,
		r.laterLogins(), r.perThousandRequests(r.server.nodeQueries), r.faults().verdict())
}

// simpleSection returns the part of the page about the simple workloads.
func simpleSection(o options, results []result) string {
	w := new(strings.Builder)
	fmt.Fprintf(w, `%d tenants connect at once, and then offer %g calls per second for %v. Unless its workload says otherwise, a run has one node, one login and one database, with default transaction pooling and `+"`max_connections: %d`"+`. Workloads with several databases set `+"`pool.share_databases`"+`. Each workload starts new nodes, and only `+"`fleet-half-load`"+` has a warm-up. The embedded server takes %v per login and at least %v per query or commit; it is not Microsoft SQL Server. [scripts/mission](../../scripts/mission/README.md) explains the method and the columns.

%s

`, o.tenants, o.rate, o.duration, o.connections, o.loginTime, o.queryTime, provenance(o))
	fmt.Fprint(w, tableHeader)
	for _, r := range results {
		fmt.Fprint(w, r.tableRow())
	}
	fmt.Fprint(w, "\n| Workload | One call |\n|---|---|\n")
	for _, r := range results {
		fmt.Fprintf(w, "| `%s` | %s |\n", r.workload.name, r.workload.summary)
	}
	return w.String()
}
