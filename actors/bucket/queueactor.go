package bucket

import "sluice.internal/sluice.git/actors/queue"

// queueActor is a bucket's queue. Package queue knows no buckets, so this type adds the bucket to the inspected state.
type queueActor struct {
	*queue.Queue[*Request]
	bucket string
}

// newQueueActor returns the queue of a bucket. The queue calls expired when a deadline has passed.
func newQueueActor(cfg Config, expired func() error) queueActor {
	return queueActor{queue.New[*Request](cfg.Queue.MaxSize, expired).(*queue.Queue[*Request]), cfg.ID}
}

// Inspect implements actor.Inspector.
func (q queueActor) Inspect() any { return queueInfo{q.Queue.Inspect().(queue.Info), q.bucket} }

// queueInfo is the result of inspecting a bucket's queue.
type queueInfo struct {
	queue.Info
	bucket string
}

// BucketID returns the id of the bucket that the queue belongs to.
func (i queueInfo) BucketID() string { return i.bucket }
