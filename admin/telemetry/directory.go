package telemetry

import (
	"fmt"
	"io"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/agreement"
	"sluice.internal/sluice.git/routing"
)

// writeDirectory writes the metrics of the tenant directory, if there is one.
func writeDirectory(w io.Writer, t *routing.Table) {
	s := t.Directory
	if s != nil || t.Unconfirmed() > 0 {
		fmt.Fprintf(w, "proxy_directory_missing_names %d\n", t.Unconfirmed())
	}
	if s == nil {
		return
	}
	fmt.Fprintf(w, "proxy_directory_entries %d\n", s.Mapping.Len())
	fmt.Fprintf(w, "proxy_directory_last_read_successful %g\n", bit(s.Err == nil))
	fmt.Fprintf(w, "proxy_directory_last_read_success_timestamp_seconds %d\n", s.Read.Unix())
	fmt.Fprintf(w, "proxy_directory_saved %g\n", bit(s.SaveErr == nil))
}

// writeDifferences writes one series for each setting in which nodes differ.
func writeDifferences(w io.Writer, all []agreement.Difference) {
	if len(all) == 0 {
		fmt.Fprintln(w, `proxy_routing_differs{setting="",nodes=""} 0`)
	}
	for _, d := range all {
		fmt.Fprintf(w, "proxy_routing_differs{setting=%q,nodes=%q} 1\n", d.Setting, status.Printable(d.Nodes))
	}
}
