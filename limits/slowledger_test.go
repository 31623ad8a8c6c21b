package limits

import (
	"fmt"
	"testing"
	"time"
)

// waitWithLatency is like wait, but the ledger takes the given time for each call.
func (r *rig) waitWithLatency(d, latency time.Duration) {
	r.t.Helper()
	r.up = false
	for end := r.now + d; r.now < end; {
		if r.pendingOp() != nil && r.now >= r.n.ledger.sent+latency {
			r.completeCall()
		}
		r.reportUsage(0, 0)
		r.wait(10 * time.Millisecond)
	}
}

// A slow ledger delays a node's other work, but the periodic Syncs do not prevent it.
func TestSlowLedger(t *testing.T) {
	p := rigParams()
	for _, latency := range []time.Duration{2 * slowCall, p.Heartbeat, 3 * p.Heartbeat / 2} {
		t.Run(fmt.Sprint("a changed limit takes effect/", latency), func(t *testing.T) {
			r := newJoinedRig(t, 0, p, 4)
			r.addSession(b1)
			r.waitWithLatency(2*latency, latency)
			r.step(Configure{Declared: countsOf(6), Changed: []string{bucketB}})
			r.waitWithLatency(4*latency, latency)
			if got := r.l.buckets[bucketB].limit.Max; got != 6 {
				t.Errorf("the limit is %d", got)
			}
		})
		t.Run(fmt.Sprint("a new ledger opens/", latency), func(t *testing.T) {
			p := p
			p.Bootstrap = false
			r := newRig(t, 0, p, 4)
			r.waitWithLatency(4*p.Hold, latency)
			if !r.l.open || r.bucketState().owned != 4 {
				t.Errorf("the ledger is open: %t, and the node owns %d", r.l.open, r.bucketState().owned)
			}
		})
	}
}
