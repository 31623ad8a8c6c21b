package console

import (
	"slices"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/agreement"
)

// checkAgreement returns an error if resuming the given buckets could split writes between servers. It
// compares the routing settings of all nodes. A difference counts only if it affects one of these
// buckets, and that bucket is paused.
func (o *operator) checkAgreement(about []status.Bucket) *refusal.Error {
	found := slices.DeleteFunc(o.status.Agreement.Differences(o.ctx), func(d agreement.Difference) bool {
		return !slices.ContainsFunc(about, func(b status.Bucket) bool { return b.Gauges.Paused.Load() == 1 && (d.Bucket == "" || d.Bucket == b.ID) })
	})
	if len(found) == 0 {
		return nil
	}
	return badCommand("nothing was resumed, because writes could reach different servers: %.*s. Correct the files and run FLEET RELOAD, or add FORCE", maxNodeListLength, agreement.Describe(found))
}
