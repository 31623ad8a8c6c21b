package bucket

import (
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/refusal"
)

// flow is how many requests leave the queue with a connection while it is never
// empty. At other times their number does not show what the bucket could do.
type flow struct {
	now   int     // since the last tick
	empty bool    // the queue was empty at some time since then
	rate  float64 // a second, over the last few seconds; 0 is not known
}

// refuseEarlyBy is by what factor the wait must seem too long for a request to be
// refused at once: nobody knows how long those ahead will take.
const refuseEarlyBy = 2

func (f *flow) tick() {
	switch now := float64(f.now); {
	case f.empty:
		f.rate = 0
	case f.rate == 0:
		f.rate = now
	default:
		f.rate = f.rate*3/4 + now/4
	}
	f.now, f.empty = 0, false
}

// errWouldTimeOut refuses a request that would not be served in time.
var errWouldTimeOut = errors.New("bucket: the estimated wait exceeds the queue timeout")

// wouldTimeOut reports whether r would hardly be served in its time by the pace of the
// last seconds. Where tenants are served in turn, only its own count, for each of
// the tenants that wait.
func (s *state) wouldTimeOut(r *Request) bool {
	if !s.set.RefuseEarly || r.Background || s.queue.flow.rate < 1 || s.reach.trouble() {
		return false
	}
	ahead := min(s.queue.waiting, (r.tenant.waits+1)*(s.accounts.waiting+1))
	wait := time.Duration(float64(ahead) / s.queue.flow.rate * float64(time.Second))
	return wait > refuseEarlyBy*r.deadline.Sub(r.arrived)
}

func (g *Governor) refusedEarly() error {
	g.cfg.Metrics.QueueFull.Inc()
	return &refusal.Error{
		Cause: refusal.QueueFull, Bucket: g.cfg.ID, Node: g.cfg.Node, Err: errWouldTimeOut,
		Detail: fmt.Sprintf("%d requests are waiting and %.0f are served per second, so proxy.refuse_early rejected this one", g.state.queue.waiting, g.state.queue.flow.rate),
	}
}
