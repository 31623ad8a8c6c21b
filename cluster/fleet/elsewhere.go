package fleet

// Connections counts a bucket's server connections.
type Connections struct{ Open, InUse int }

// Elsewhere returns the connections that gossip shows for other processes in a bucket, which this node need not have.
func (f *Fleet) Elsewhere(bucketID string) (c Connections) {
	if f.standalone {
		return c
	}
	for _, buckets := range f.gossipedStatuses() {
		for name, s := range buckets {
			if s.status.Open > 0 && f.names.id(name) == bucketID {
				c.Open += s.status.Open
				c.InUse += s.status.InUse
			}
		}
	}
	return c
}
