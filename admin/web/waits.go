package web

import (
	"context"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/admin/status"
)

// waitHistory holds samples of the longest wait in progress, in milliseconds, oldest first.
// The average in status.History covers only waits that have ended, so it is 0 during a stall.
type waitHistory struct {
	mu      sync.Mutex
	samples []int64
}

// RecordWaits samples the longest wait at the interval of the node's history until ctx ends.
func (p *Pages) RecordWaits(ctx context.Context) {
	tick := time.NewTicker(time.Duration(p.Node.History().EveryMS) * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			p.waits.add(longestWait(p.Node))
		}
	}
}

// maxWaitSamples covers the 10 minutes of the charts.
const maxWaitSamples = 120

func (h *waitHistory) add(ms int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = append(h.samples[max(len(h.samples)+1-maxWaitSamples, 0):], ms)
}

// withCurrent returns the samples followed by the current value.
func (h *waitHistory) withCurrent(now int64) []int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append(slices.Clone(h.samples), now)
}

// longestWait returns the longest wait in progress of the node's clients, in milliseconds.
func longestWait(n *status.Node) (ms int64) {
	for _, b := range n.Buckets() {
		ms = max(ms, b.LongestWait().Milliseconds())
	}
	return ms
}
