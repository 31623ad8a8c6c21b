package telemetry

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"sluice.internal/sluice.git/admin/status"
)

// writeSavedTables writes the metrics of saved tables, for the buckets that have or had transaction pooling.
func writeSavedTables(w io.Writer, n *status.Node) {
	c := n.Config()
	pooled := map[string]bool{}
	for _, b := range c.EffectiveBuckets() {
		pooled[b.ID] = c.PoolsTransactions(b)
	}
	for _, b := range n.Buckets() {
		s := &b.Sessions.SavedTables
		failures := s.Failures()
		if !pooled[b.ID] && s.Saves.Load() == 0 && len(failures) == 0 {
			continue
		}
		fmt.Fprintf(w, "proxy_saved_table_clients{bucket_id=%q} %d\n", b.ID, s.Clients.Load())
		fmt.Fprintf(w, "proxy_saved_table_bytes{bucket_id=%q} %d\n", b.ID, s.Bytes.Load())
		fmt.Fprintf(w, "proxy_table_saves_total{bucket_id=%q} %d\n", b.ID, s.Saves.Load())
		fmt.Fprintf(w, "proxy_table_restores_total{bucket_id=%q} %d\n", b.ID, s.Restores.Load())
		fmt.Fprintf(w, "proxy_table_restore_failures_total{bucket_id=%q} %d\n", b.ID, s.RestoreFailures.Load())
		for _, reason := range slices.Sorted(maps.Keys(failures)) {
			fmt.Fprintf(w, "proxy_table_save_failures_total{bucket_id=%q,reason=%q} %d\n", b.ID, reason, failures[reason])
		}
	}
}
