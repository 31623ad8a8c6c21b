package node

import (
	"fmt"
	"maps"
	"slices"

	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/status"
)

// maxMismatchWarnings is the maximum number of buckets whose mismatch a reload reports.
const maxMismatchWarnings = 3

// convertAfterReload reviews the clients, and adds the outcome to the result of a reload.
func (n *Node) convertAfterReload(r *console.Reloaded) {
	if n.conversions.AfterReload(n.runCtx) {
		r.Changed = append(r.Changed, "connected clients get the stricter pooling settings at their next request")
	}
	mismatches := n.conversions.Mismatches()
	ids := slices.Sorted(maps.Keys(mismatches))
	for _, id := range ids[:min(len(ids), maxMismatchWarnings)] {
		r.Warnings = append(r.Warnings, status.Mismatch(mismatches[id]).Warnings(id)...)
	}
	if more := len(ids) - maxMismatchWarnings; more > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("further buckets with such a warning: %d. sluice status lists them", more))
	}
}
