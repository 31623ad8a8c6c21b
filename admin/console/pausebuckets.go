package console

import (
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/pause"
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
