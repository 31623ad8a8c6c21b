package fleet

// OpenElsewhere reports whether gossip shows another node with connections in a bucket, which this node need not have.
func (f *Fleet) OpenElsewhere(bucketID string) bool {
	if f.standalone {
		return false
	}
	for _, buckets := range f.gossipedStatuses() {
		for name, s := range buckets {
			if s.status.Open > 0 && f.names.id(name) == bucketID {
				return true
			}
		}
	}
	return false
}
