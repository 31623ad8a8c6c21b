package telemetry

import (
	"fmt"
	"io"

	"sluice.internal/sluice.git/cluster/handover/passing"
	"sluice.internal/sluice.git/cluster/handover/tlsrelay"
)

// RegisterPassing registers the metrics of the clients that an upgrade has passed to this process.
func (m *Metrics) RegisterPassing(received *passing.Totals, relays *tlsrelay.ConnCounts) {
	m.set.RegisterMetricsWriter(func(w io.Writer) {
		const lineFormat = "proxy_upgrade_clients_total{result=%q} %d\n"
		fmt.Fprintf(w, lineFormat, "passed", received.Passed.Load())
		fmt.Fprintf(w, lineFormat, "declined", received.Declined.Load())
		fmt.Fprintf(w, lineFormat, "withdrawn", received.Withdrawn.Load())
		relayed := 0
		for _, n := range relays.Clients() {
			relayed += n
		}
		fmt.Fprintf(w, "proxy_clients_relayed %d\n", relayed)
	})
}
