package status

import (
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/workload"
)

// History holds the time series of the last minutes, oldest first, for charts.
type History struct {
	EveryMS  int64     `json:"every_ms"`
	InUse    []float64 `json:"in_use"`
	Open     []float64 `json:"open"`
	Waiting  []float64 `json:"waiting"`
	Clients  []float64 `json:"clients"`
	Requests []float64 `json:"requests_s"`
	Errors   []float64 `json:"errors_s"`
	Served   []float64 `json:"served_ms"` // average duration of a request
	Waited   []float64 `json:"waited_ms"`
}

const (
	sampleInterval    = 5 * time.Second
	maxRecords        = 10 * time.Minute / sampleInterval
	rateWindowRecords = time.Minute / sampleInterval
)

// record is one sample of the node's state. Its counters are cumulative since startup.
type record struct {
	at                            time.Time
	inUse, open, waiting, clients int64
	requests, errors              uint64
	served, waited                time.Duration
	byBucket                      map[string]uint64 // request count of each bucket
}

// history keeps the last records.
type history struct {
	mu      sync.Mutex
	records []record
}

// Record samples the node's state into its history until ctx ends.
func (n *Node) Record(ctx context.Context) {
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	for {
		r := n.takeSample()
		h := &n.history
		h.mu.Lock()
		if h.records = append(h.records, r); len(h.records) > int(maxRecords) {
			h.records = append(h.records[:0], h.records[1:]...)
		}
		h.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (n *Node) takeSample() record {
	r := record{at: time.Now(), clients: int64(n.Sessions.Connections()), byBucket: map[string]uint64{}}
	for _, b := range n.Buckets() {
		g, t := b.Gauges, b.Traffic
		r.inUse, r.open, r.waiting = r.inUse+g.InUse(), r.open+g.Open.Load(), r.waiting+b.Health().Waiting
		requests := t.Requests.Load()
		r.byBucket[b.ID] = requests
		r.requests, r.errors = r.requests+requests, r.errors+t.Errors.Load()
		r.served, r.waited = r.served+time.Duration(t.Served.Load()), r.waited+time.Duration(t.Waited.Load())
	}
	return r
}

// rate returns a bucket's requests per second over the last minute. The second argument is its
// current request count.
func (h *history) rate(bucket string, now uint64) float64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.records) == 0 {
		return 0
	}
	then := h.records[max(len(h.records)-int(rateWindowRecords), 0)]
	before := then.byBucket[bucket]
	if now < before { // the bucket was recreated with the same id
		return 0
	}
	return perSecond(now-before, time.Since(then.at))
}

func perSecond(n uint64, took time.Duration) float64 {
	return float64(int(10*float64(n)/max(took, time.Second).Seconds()+0.5)) / 10
}

// History returns the time series of the last minutes, up to now.
func (n *Node) History() History {
	now := n.takeSample()
	h := &n.history
	h.mu.Lock()
	all := append(make([]record, 0, len(h.records)+1), h.records...)
	h.mu.Unlock()
	return historyOf(append(all, now))
}

// historyOf computes rates from the counters of consecutive records.
func historyOf(all []record) History {
	h := History{EveryMS: sampleInterval.Milliseconds()}
	for i, r := range all {
		h.InUse, h.Open = append(h.InUse, float64(r.inUse)), append(h.Open, float64(r.open))
		h.Waiting, h.Clients = append(h.Waiting, float64(r.waiting)), append(h.Clients, float64(r.clients))
		var requests, errors uint64
		var served, waited, took time.Duration
		if i > 0 && r.requests >= all[i-1].requests { // the count drops when a bucket is removed
			was := all[i-1]
			requests, errors, took = r.requests-was.requests, max(r.errors, was.errors)-was.errors, r.at.Sub(was.at)
			served, waited = max(r.served-was.served, 0), max(r.waited-was.waited, 0)
		}
		h.Requests, h.Errors = append(h.Requests, perSecond(requests, took)), append(h.Errors, perSecond(errors, took))
		h.Served, h.Waited = append(h.Served, mean(served, requests)), append(h.Waited, mean(waited, requests))
	}
	return h
}

func mean(sum time.Duration, of uint64) float64 { return millis(workload.Mean(sum, of)) }
