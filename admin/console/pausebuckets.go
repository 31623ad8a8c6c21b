package console

import (
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/pause"
	"sluice.internal/sluice.git/internal/refusal"
)

// orderBuckets records a PAUSE or RESUME of buckets, and puts it in force. It returns a warning to append to each
// bucket's result, or "".
func (o *operator) orderBuckets(about []status.Bucket, c pause.BucketCommand) (warning string) {
	c.By = o.authorName()
	for _, b := range about {
		c.Buckets = append(c.Buckets, b.Name())
	}
	if err := o.status.Pauses.OrderBuckets(o.ctx, c); err != nil {
		return "; warning: " + err.Error()
	}
	return ""
}

// checkStillPaused fails a PAUSE that a concurrent RESUME has ended, so that a script does not go on to its maintenance.
func (o *operator) checkStillPaused(about []status.Bucket) *refusal.Error {
	var resumed []string
	for _, b := range about {
		if !o.status.Pauses.BucketPaused(b.Name()) {
			resumed = append(resumed, b.ID)
		}
	}
	if len(resumed) == 0 {
		return nil
	}
	return badCommand("PAUSE failed: %s is not paused, because another operator resumed it in the meantime", joinNames(resumed))
}
