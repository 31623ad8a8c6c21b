package fleet

// InUseElsewhere returns how many connections of a bucket other processes use, according to gossip.
func (f *Fleet) InUseElsewhere(bucketID string) (inUse int) {
	if f.standalone {
		return 0
	}
	for _, buckets := range f.gossipedStatuses() {
		for name, s := range buckets {
			if s.status.InUse > 0 && f.names.id(name) == bucketID {
				inUse += s.status.InUse
			}
		}
	}
	return inUse
}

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
