package console

import (
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/agreement"
	"sluice.internal/sluice.git/internal/refusal"
)

// checkAgreement returns an error if resuming the given buckets could split writes between servers. It
// compares the routing settings of all nodes. A difference counts only if it affects one of these
// buckets, and that bucket is paused on a node that the command resumes.
func (o *operator) checkAgreement(about []status.Bucket, allNodes bool) *refusal.Error {
	var paused []string
	for _, b := range about {
		if b.Gauges.Paused.Load() == 1 || allNodes && o.status.Pauses.BucketPausedAnywhere(b.Name()) {
			paused = append(paused, b.ID)
		}
	}
	if len(paused) == 0 {
		return nil
	}
	found := o.status.Agreement.Differences(o.ctx, paused...)
	if len(found) == 0 {
		return nil
	}
	return badCommand("nothing was resumed, because writes could reach different servers: %.*s. Correct the files and run FLEET RELOAD, or add FORCE", maxNodeListLength, agreement.Describe(found))
}
