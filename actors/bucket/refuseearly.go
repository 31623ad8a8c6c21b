package bucket

import (
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

// throughput measures how many queued requests get a connection per second. That rate shows the
// bucket's capacity only while requests keep waiting, so it is discarded whenever the queue has
// been empty.
type throughput struct {
	served int     // requests served since the last tick
	empty  bool    // the queue was empty at some time since the last tick
	rate   float64 // moving average per second; 0 means unknown
}

// earlyRefusalFactor is the factor by which the estimated wait must exceed the
// timeout for an immediate refusal. The estimate is rough.
const earlyRefusalFactor = 2

func (f *throughput) tick() {
	switch now := float64(f.served); {
	case f.empty:
		f.rate = 0
	case f.rate == 0:
		f.rate = now
	default:
		f.rate = f.rate*3/4 + now/4
	}
	f.served, f.empty = 0, false
}

// errWouldTimeOut refuses a request that would not be served in time.
var errWouldTimeOut = errors.New("bucket: the estimated wait exceeds the queue timeout")

// wouldTimeOut reports whether to refuse r now, because its estimated wait far exceeds its timeout.
// The estimate is the number of requests ahead of r, divided by the recent throughput. With fair
// queuing, tenants take turns. For example, if r is third among its tenant's requests and five
// tenants are waiting, about 15 requests are ahead at most.
//
// Waiters that are too late to finish are not ahead of r. While the queue skips them, a request for which
// mayYield is false is served in time, however long the queue is.
func (s *state) wouldTimeOut(r *Request) bool {
	hasEstimate := s.queue.throughput.rate >= 1 && !s.reach.degraded()
	if !s.settings.RefuseEarly || !hasEstimate || r.Background || r.Extension.Active() {
		return false
	}
	if s.queue.patience.Active() && !r.mayYield() {
		return false
	}
	waiting := s.queue.waiting - s.queue.yielding
	ahead := min(waiting, (r.tenant.queued+1)*(s.accounts.waiting+1))
	wait := time.Duration(float64(ahead) / s.queue.throughput.rate * float64(time.Second))
	return wait > earlyRefusalFactor*r.deadline.Sub(r.arrived)
}

func (g *governor) earlyRefusalError() error {
	g.cfg.Metrics.QueueFull.Inc()
	return &refusal.Error{
		Cause: refusal.QueueFull, Bucket: g.cfg.ID, Node: g.cfg.Node, Err: errWouldTimeOut,
		Detail: fmt.Sprintf("%d requests are waiting and %.0f are served per second, so proxy.refuse_early rejected this one", g.state.queue.waiting, g.state.queue.throughput.rate),
	}
}
